/** Commands of Docker, its Compose and its Swarm, and of kubectl, that people type from habit, and what does the same here. */

const service = 'SERVICE` (`trellis service ls` has the names)';

/** Compose does it to a whole project, and Docker to one container. */
const both = (command: string): string =>
  `\`trellis project ${command} PROJECT\` for all of a project, \`trellis service ${command} ${service}`;

const takeAway =
  '`trellis down` for a project; for one service take it out of the file, and then `trellis apply --prune`';

const instead: Readonly<Record<string, string>> = {
  undo: '`trellis history`, and then `trellis history undo EDIT`',
  attach: `\`trellis logs --follow ${service}`,
  bash: '`trellis exec SERVICE -- sh`',
  build: '`docker build -t IMAGE .`, and then `trellis apply`',
  compose: '`trellis apply`, `trellis ps`, `trellis logs SERVICE` and `trellis down`',
  container: '`trellis ps`',
  containers: '`trellis ps`',
  cp: '`trellis exec -T SERVICE -- cat FILE >FILE`',
  create: '`trellis apply`',
  delete: takeAway,
  describe: `\`trellis service show ${service}`,
  docker: '`trellis ps` and `trellis logs SERVICE`, for containers of all hosts',
  get: '`trellis ps`, or `trellis service ls`',
  images: '`trellis image ls`',
  inspect: `\`trellis service show ${service}`,
  kill: `\`trellis service stop ${service}`,
  list: '`trellis service ls`',
  ls: '`trellis service ls`',
  node: '`trellis host ls`',
  nodes: '`trellis host ls`',
  port: `\`trellis service show ${service}`,
  pull: '`trellis apply --pull`, which also runs what is newer',
  push: '`trellis image push IMAGE`',
  restart: both('restart'),
  remove: takeAway,
  rm: takeAway,
  rmi: '`trellis image rm IMAGE`',
  rollback: '`trellis history`, and `trellis history undo EDIT`',
  run: '`trellis exec SERVICE -- COMMAND`, in a container that runs',
  scale: '`trellis service scale SERVICE COUNT`',
  stack: '`trellis apply -f FILE`',
  start: both('start'),
  stop: both('stop'),
  swarm: '`trellis init`, and `trellis invite` for more hosts',
  top: '`trellis exec SERVICE -- ps`',
  sh: '`trellis exec SERVICE -- sh`',
  up: '`trellis apply --wait`',
  update: '`trellis apply`',
  volumes: '`trellis storage ls`, and `trellis volume ls` for what lies in no storage',
};

export const dockerWords: readonly string[] = Object.keys(instead);

/** Completes 'here that is …'; null: it is none of Docker's. */
export function insteadOfDocker(word: string): string | null {
  return Object.hasOwn(instead, word) ? (instead[word] ?? null) : null;
}

/** Commands for a whole project, in place of those that Compose has for its directory. */
const inProject: Readonly<Record<string, (project: string) => string>> = {
  logs: (project) => `trellis logs --project ${project}`,
  pull: () => 'trellis apply --pull',
  restart: (project) => `trellis project restart ${project}`,
  start: (project) => `trellis project start ${project}`,
  stop: (project) => `trellis project stop ${project}`,
  up: () => 'trellis apply --wait',
};

/** Null: the word is none of these. */
export function commandForProject(word: string, project: string): string | null {
  return Object.hasOwn(inProject, word) ? (inProject[word]?.(project) ?? null) : null;
}
