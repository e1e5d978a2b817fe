/** Runs the host's network tools, bounded in time and output. What users wrote is never part of a script. */
import { PluginError } from '../api.ts';
import { launch } from './launcher.ts';
import { installCommand } from './packages.ts';

export interface ToolResult {
  readonly stdout: string;
  readonly stderr: string;
  /** Exit code, or null when the tool could not be run to its end. */
  readonly code: number | null;
  readonly isMissing: boolean;
}

const outputCharsMax = 64 << 20;
const toolTimeoutMs = 20_000;
/** As shells say it. */
const notFound = 127;

/** Never throws. */
export async function runTool(
  tool: string,
  args: readonly string[],
  options: { input?: string; signal?: AbortSignal } = {},
): Promise<ToolResult> {
  const limits = { timeoutMs: toolTimeoutMs, charsMax: outputCharsMax };
  const ended = await launch(tool, args, { ...options, ...limits });
  return { ...ended, isMissing: ended.code === notFound };
}

/** Like runTool, but anything except exit code 0 throws a PluginError. `name`: of what `tool` runs for us. */
export async function mustRunTool(
  program: string,
  args: readonly string[],
  options: { input?: string; signal?: AbortSignal; name?: string } = {},
): Promise<string> {
  const result = await runTool(program, args, options);
  const tool = options.name ?? program;
  if (result.code === 0) return result.stdout;
  if (result.isMissing) {
    const how = installCommand([tool]);
    throw new PluginError(
      'TOOL_MISSING',
      { tool, how },
      `${tool} is missing on this host; install it: ${how}`,
    );
  }
  const reason = result.stderr.trim().slice(0, 1000) || `exit code ${result.code}`;
  throw new PluginError('COMMAND_FAILED', { command: tool, reason }, `${tool} failed: ${reason}`);
}
