/** Runs the host's programs with limits on time and output. User input never becomes part of a shell script. */
import { PluginError } from '../../plugins/api.ts';
import { launch, type Launch, type CommandResult } from './launcher.ts';
import { installCommand } from './packages.ts';
import { timeoutFactor } from '../base/timeout-factor.ts';

export interface ToolResult extends CommandResult {
  readonly isMissing: boolean;
}

const outputCharsMax = 64 << 20;
const toolTimeoutMs = 20_000 * (timeoutFactor() ?? 1);
export const notFound = 127;

/** Runs a tool and returns its result. Never throws. */
export async function runTool(
  tool: string,
  args: readonly string[],
  options: Partial<Launch> = {},
): Promise<ToolResult> {
  const limits = { timeoutMs: toolTimeoutMs, charsMax: outputCharsMax };
  const ended = await launch(tool, args, { ...limits, ...options });
  return { ...ended, isMissing: ended.code === notFound };
}

/** Like `runTool`, but throws a PluginError for any exit code other than 0. `name` overrides the tool's name in errors. */
export async function mustRunTool(
  program: string,
  args: readonly string[],
  options: Partial<Launch> & { name?: string } = {},
): Promise<string> {
  const result = await runTool(program, args, options);
  const tool = options.name ?? program;
  if (result.code === 0) return result.stdout;
  if (result.isMissing) throw toolMissing(tool);
  const reason = result.stderr.trim().slice(0, 1000) || `exit code ${result.code}`;
  throw new PluginError('COMMAND_FAILED', { command: tool, reason }, `${tool} failed: ${reason}`);
}

export function toolMissing(tool: string): PluginError {
  const how = installCommand([tool]);
  const message = `${tool} is not installed on this host; install it with: ${how}`;
  return new PluginError('TOOL_MISSING', { tool, how }, message);
}
