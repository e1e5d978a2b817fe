/** Finds the commands that findings and errors suggest. */
import { definitionOf } from './run-command.ts';

/** The sentence around these commands says on which host to run them. */
const forOtherHost = /^(leave|join|init|invite|lease yield)\b/;

/** Returns the suggested commands that change something, ready to run. `host` is used where any host will do. */
export function suggestedCommands(text: string, host: string): readonly string[] {
  const lines = [...text.matchAll(/`trellis ([^`]+)`/g)].map(([, line = '']) =>
    line.replace(/(--host|--on) HOST/, `$1 ${host}`),
  );
  return lines.filter((line) => isComplete(line) && !forOtherHost.test(line)).map(confirmed);
}

function isComplete(line: string): boolean {
  const definition = definitionOf(line);
  if (definition === undefined || !('isMutation' in definition && definition.isMutation))
    return false;
  const required = definition.positionals?.filter(({ isOptional }) => isOptional !== true) ?? [];
  const hasArguments = line.split(' ').length >= definition.words.length + required.length;
  const hasPlaceholder = / [A-Z]+( |$)/.test(line);
  return hasArguments && !hasPlaceholder;
}

/** Answers the prompts of a command. `lease force-active` asks for the name a second time. */
function confirmed(line: string): string {
  const name = /^lease force-active (?:storage )?([^-\s]\S*)/.exec(line)?.[1];
  const again = name === undefined || line.includes('--confirm ') ? '' : ` --confirm ${name}`;
  return `${line.replace('force-active storage ', 'force-active ').replace(' --yes', '')} --yes${again}`;
}
