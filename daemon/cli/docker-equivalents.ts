/** Maps Docker, Compose, Swarm and kubectl commands that users type out of habit to their Trellis equivalents. */

const service = 'SERVICE` (`trellis service ls` lists the names)';

/**
 * Suggests both the project and the service form of a command, because Compose applies the command to a whole project
 * and Docker applies it to one container.
 */
const both = (command: string): string =>
  `\`trellis project ${command} PROJECT\` for a whole project, or \`trellis service ${command} ${service}`;

const removeHint =
  '`trellis down` to remove a project, or delete the service from its file and run `trellis apply --prune`';

const equivalents: Readonly<Record<string, string>> = {
  undo: '`trellis history`, and then `trellis history undo EDIT`',
  attach: `\`trellis logs --follow ${service}`,
  bash: '`trellis exec SERVICE -- sh`',
  build: '`docker build -t IMAGE .`, and then `trellis apply`',
  compose: '`trellis apply`, `trellis ps`, `trellis logs SERVICE` and `trellis down`',
  container: '`trellis ps`',
  containers: '`trellis ps`',
  create: '`trellis apply`',
  delete: removeHint,
  describe: `\`trellis service show ${service}`,
  docker: '`trellis ps` and `trellis logs SERVICE`, which cover the containers on all hosts',
  get: '`trellis ps` or `trellis service ls`',
  images: '`trellis image ls`',
  inspect: `\`trellis service show ${service}`,
  kill: `\`trellis service stop ${service}`,
  list: '`trellis service ls`',
  ls: '`trellis service ls`',
  node: '`trellis host ls`',
  nodes: '`trellis host ls`',
  port: `\`trellis service show ${service}`,
  pull: '`trellis apply --pull`, which also deploys newer images',
  push: '`trellis image push IMAGE`',
  restart: both('restart'),
  remove: removeHint,
  rm: removeHint,
  rmi: '`trellis image rm IMAGE`',
  rollback: '`trellis service rollback SERVICE`',
  run: '`trellis exec SERVICE -- COMMAND` to run a command in an existing container',
  scale: '`trellis service scale SERVICE COUNT`',
  stack: '`trellis apply -f FILE`',
  start: both('start'),
  stop: both('stop'),
  swarm: '`trellis init`, and then `trellis invite` to add hosts',
  top: '`trellis exec SERVICE -- ps`',
  sh: '`trellis exec SERVICE -- sh`',
  up: '`trellis apply --wait`',
  update: '`trellis apply`',
  volumes:
    '`trellis storage ls`, or `trellis volume ls` for volumes that are not part of a storage',
};

export const dockerCommands: readonly string[] = Object.keys(equivalents);

/**
 * Returns the Trellis equivalent of a Docker command, for a hint of the form "use …", or null if the word is not a
 * known Docker command.
 */
export function dockerEquivalent(word: string): string | null {
  return Object.hasOwn(equivalents, word) ? (equivalents[word] ?? null) : null;
}

/** Trellis equivalents of the Compose commands that act on the whole project in the current directory. */
const inProject: Readonly<Record<string, (project: string) => string>> = {
  logs: (project) => `trellis logs --project ${project}`,
  pull: () => 'trellis apply --pull',
  restart: (project) => `trellis project restart ${project}`,
  start: (project) => `trellis project start ${project}`,
  stop: (project) => `trellis project stop ${project}`,
  up: () => 'trellis apply --wait',
};

/** Returns the project-wide equivalent of a Compose command, or null if there is none. */
export function commandForProject(word: string, project: string): string | null {
  return Object.hasOwn(inProject, word) ? (inProject[word]?.(project) ?? null) : null;
}
