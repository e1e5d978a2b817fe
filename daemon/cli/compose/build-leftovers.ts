/**
 * Limits the untagged images and the build cache that `apply` leaves in Docker. Neither can be labeled, and Docker's own
 * pruning would also remove the user's, so a file for each service records what its builds have created.
 */
import { spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { ImageBuild } from '../../../crdt/compose/image-build.ts';
import { hash32 } from '../../../crdt/hash32.ts';
import { isRecord, jsonOrNull } from '../../../crdt/json.ts';
import type { Terminal } from '../../commands/terminal.ts';

/** The current build and the one before it. */
const buildsKeptMax = 2;
/** BuildKit does not report the use of a stage that it skips, so a step that was not run again is kept for longer. */
const unusedBuildsMax = 10;
/** Each build from an archive leaves two copies of it. Pruning can invalidate the whole cache, so it waits until they are this large. */
const outdatedArchiveBytesMax = 512 << 20;
const archiveStep = /^(?:http url http:\/\/buildkit-session\/|copy \/context \/$)/;
const callMsMax = 60_000;

type Env = Terminal['env'];

/** An image or an entry of the build cache. */
interface Leftover {
  readonly id: string;
  /** How many builds have created something else since it was last used. */
  readonly age: number;
  /** For the cache, BuildKit's description of the step, and how often any build has used it. */
  readonly step?: string;
  readonly uses?: number;
  /** Set for a copy of a context that was sent as an archive. */
  readonly archiveBytes?: number;
}

interface Leftovers {
  readonly images: readonly Leftover[];
  readonly cache: readonly Leftover[];
}

interface Contents {
  /** Whether each image has a name. */
  readonly images: ReadonlyMap<string, boolean>;
  readonly cache: readonly Leftover[];
}

export interface LeftoverTracker {
  /** Takes a line of the build's output. */
  read(line: string): void;
  removeOutdated(hasSucceeded: boolean): Promise<void>;
}

/** Call it right before the build. */
export async function trackLeftovers(
  { service, image }: ImageBuild,
  env: Env,
  isLegacy: boolean,
): Promise<LeftoverTracker> {
  const listing = contentsOf(env, isLegacy);
  // A failure must not prevent the build, so `removeOutdated` reports it.
  await Promise.allSettled([listing]);
  const used = new Set<string>();
  const read = (line: string): void => {
    const id = /^ ---> ([0-9a-f]{12})$/.exec(line)?.[1];
    if (id !== undefined) used.add(id);
  };
  const removeOutdated = async (hasSucceeded: boolean): Promise<void> => {
    const [before, after] = [await listing, await contentsOf(env, isLegacy)];
    if (hasSucceeded)
      for (const id of docker(env, ['images', '--quiet', '--', image])) used.add(id);
    const file = fileOf(env, service);
    const known = load(file);
    const images = agedImages(known.images, before, after, used, hasSucceeded);
    const cache = isLegacy ? known.cache : agedCache(known.cache, before, after);
    save(file, { images, cache });
    const untagged = images.flatMap(({ id, age }) =>
      age >= buildsKeptMax && !used.has(id) && after.images.get(id) === false ? id : [],
    );
    // Docker refuses to remove an image that a container or another image needs. The next build tries again.
    if (untagged.length > 0)
      spawnSync('docker', ['rmi', '--no-prune', ...untagged.toReversed()], {
        env,
        stdio: 'ignore',
      });
    const outdated = isLegacy ? [] : cache.filter((one) => isOutdated(one, cache));
    const bytes = outdated.reduce((sum, { archiveBytes = Infinity }) => sum + archiveBytes, 0);
    if (bytes < outdatedArchiveBytesMax) return;
    // BuildKit takes one regular expression, and keeps the entries that images or other entries need.
    const filters = JSON.stringify({ id: [outdated.map(({ id }) => id).join('|')] });
    await request(env, `POST /build/prune?filters=${encodeURIComponent(filters)}`);
  };
  return { read, removeOutdated };
}

/** Parents come first. The images of a failed build displace nothing, and stay only until a build does not use them. */
function agedImages(
  known: readonly Leftover[],
  before: Contents,
  after: Contents,
  used: ReadonlySet<string>,
  hasSucceeded: boolean,
): readonly Leftover[] {
  const created = [...used].filter((id) => !before.images.has(id));
  const all = [
    ...known.filter(({ id }) => !created.includes(id)),
    ...created.map((id) => ({ id, age: buildsKeptMax })),
  ];
  const existing = all.filter(({ id }) => after.images.has(id));
  if (!hasSucceeded) return existing;
  return existing.map(({ id, age }) => ({
    id,
    age: used.has(id) ? 0 : age + Math.sign(created.length),
  }));
}

function agedCache(
  known: readonly Leftover[],
  before: Contents,
  after: Contents,
): readonly Leftover[] {
  const earlier = new Set(before.cache.map(({ id }) => id));
  const hasGrown = after.cache.some(
    (one) => !earlier.has(one.id) && one.archiveBytes === undefined,
  );
  return after.cache.flatMap((entry) => {
    const own = known.find(({ id }) => id === entry.id);
    if (own === undefined) return earlier.has(entry.id) ? [] : entry;
    const isOlder = hasGrown || entry.archiveBytes !== undefined;
    return own.uses === entry.uses ? { ...entry, age: own.age + Number(isOlder) } : entry;
  });
}

function isOutdated({ age, step }: Leftover, cache: readonly Leftover[]): boolean {
  const newer = cache.flatMap((one) => (one.step === step && one.age < age ? one.age : []));
  return age >= unusedBuildsMax || new Set(newer).size >= buildsKeptMax;
}

async function contentsOf(env: Env, isLegacy: boolean): Promise<Contents> {
  const rows = docker(env, ['images', '--all', '--format={{.ID}} {{.Repository}}']);
  const images = new Map(rows.map((row) => [row.slice(0, 12), !row.endsWith(' <none>')]));
  // `docker system df` would also measure every volume.
  const usage = (isLegacy ? {} : await request(env, 'GET /system/df?type=build-cache')) as {
    BuildCache?:
      | readonly { ID: string; Description?: string; UsageCount: number; Size: number }[]
      | null;
  };
  const cache = (usage.BuildCache ?? []).map(({ ID, Description = '', UsageCount, Size }) => ({
    id: ID,
    age: 0,
    // The description can contain build arguments.
    step: String(hash32(archiveStep.exec(Description)?.[0] ?? Description)),
    uses: UsageCount,
    ...(archiveStep.test(Description) && { archiveBytes: Size }),
  }));
  return { images, cache };
}

/** Returns the lines that a `docker` command prints. */
function docker(env: Env, args: readonly string[]): readonly string[] {
  const options = { env, encoding: 'utf8', timeout: callMsMax, maxBuffer: 64 << 20 } as const;
  const { status, stdout, stderr, error } = spawnSync('docker', args, options);
  if (status !== 0) throw error ?? new Error(`docker ${args[0]} failed: ${stderr.trim()}`);
  return stdout.split('\n').filter((line) => line !== '');
}

/** Calls the Engine API through the `docker` command, which knows the user's Docker context and its credentials. */
async function request(env: Env, line: string): Promise<unknown> {
  const signal = AbortSignal.timeout(callMsMax);
  const child = spawn('docker', ['system', 'dial-stdio'], {
    env,
    signal,
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  let failure = 'no response';
  for (const one of [child, child.stdin])
    one.on('error', ({ message }: Error) => (failure = message));
  // The end of the input would cancel the request.
  child.stdin.write(`${line} HTTP/1.0\r\nHost: docker\r\nContent-Length: 0\r\n\r\n`);
  const [head = '', body = failure] = (await text(child.stdout)).split('\r\n\r\n');
  if (head.split(' ')[1] !== '200')
    throw new Error(`cannot use Docker's build cache: ${body.trim()}`);
  return JSON.parse(body);
}

function fileOf(env: Env, service: string): string {
  const state = env['XDG_STATE_HOME'] || join(env['HOME'] || homedir(), '.local', 'state');
  const engine = hash32(env['DOCKER_HOST'] ?? env['DOCKER_CONTEXT'] ?? '');
  return join(state, 'trellis-builds', `${service}-${engine}.json`);
}

/** What a damaged file has recorded counts as the user's. */
function load(file: string): Leftovers {
  const saved = jsonOrNull(existsSync(file) ? readFileSync(file, 'utf8') : null);
  const list = (name: keyof Leftovers): readonly Leftover[] =>
    isRecord(saved) && Array.isArray(saved[name])
      ? (saved[name] as Leftover[]).filter(isRecord)
      : [];
  return { images: list('images'), cache: list('cache') };
}

function save(file: string, leftovers: Leftovers): void {
  const draft = `${file}.${process.pid}`;
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  writeFileSync(draft, JSON.stringify(leftovers));
  renameSync(draft, file);
}
