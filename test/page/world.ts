/**
 * A simulated cluster for testing the web UI without container engines. Real nodes run in the simulator, and the first
 * one serves the full API on loopback.
 *
 * After `open`, virtual time follows real time. Before that, a scenario can skip ahead: `call` and `pass` advance
 * virtual time as fast as possible, and `setWall` moves all clocks so that changes can be days old.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pinnedScript } from '../../bootstrap/install/join-script.ts';
import { PageSource } from '../../bootstrap/web-ui/page-source.ts';
import type { HostId } from '../../crdt/ids.ts';
import { knownLevel } from '../../crdt/levels.ts';
import { seal } from '../../crdt/records.ts';
import type { OperatorRecord } from '../../crdt/records.ts';
import { createApi } from '../../daemon/api/create-api.ts';
import type { Api } from '../../daemon/api/create-api.ts';
import { systemClock } from '../../daemon/base/clock.ts';
import { systemCrypto } from '../../daemon/base/crypto.ts';
import { silentLog } from '../../daemon/base/logger.ts';
import type { EditSession } from '../../daemon/node-api.ts';
import type { LoginAnswer, LoginLinkAnswer } from '../../daemon/answers/operator.ts';
import { yieldToEventLoop } from '../../daemon/operations/yielding.ts';
import { describeLogin } from '../../daemon/operations/operators/operator.ts';
import type { Clock } from '../../daemon/base/ports.ts';
import { issueCertificate } from '../../daemon/trust/certificates.ts';
import { createLogin } from '../../daemon/trust/login.ts';
import { wallStartMs } from '../sim/sim-clock.ts';
import { TrellisWorld } from '../sim/trellis-world.ts';
import { LightweightHost } from './lightweight-host.ts';
import { PageEngine } from './engine.ts';
import type { Behavior } from './engine.ts';
import { createPageCluster } from './create-cluster.ts';
import type { FoundedCluster } from './create-cluster.ts';
import { PageGuards } from './guards.ts';
import { addressOf, version } from './facts.ts';
import { PageHost } from './host.ts';
import type { CallControl } from '../../daemon/operations/bus.ts';
import type { Shared } from './host.ts';
import { PageStreams } from './streams.ts';
import { PageVault } from './vault.ts';

const tickMs = 10;
/**
 * The most virtual time to simulate in one tick. On an overloaded machine the rest is skipped, so that the simulation
 * does not fall permanently behind.
 */
const behindMsMax = 1_000;
const stepMs = 20;
const votersMax = 5;
const otherApiPort = 8443;

export interface PageWorldOptions {
  readonly hostCount: number;
  readonly roles?: readonly string[];
  /** The environment of each host, by index. Defaults to 'prod'. There is no chain until a test calls `env/chain`. */
  readonly envs?: readonly string[];
  /** The feature level of every environment. Defaults to that of this release. */
  readonly level?: number;
  /** When the cluster was created. */
  readonly startWallMs: number;
  /** The number of full nodes. The remaining hosts are lightweight simulations. Defaults to all hosts. */
  readonly wholeCount?: number;
}

/** An operator on a host. Defaults to the first operator on the first host. */
export interface Actor {
  readonly control?: CallControl;
  readonly operator?: string;
  readonly host?: number;
}

export class PageWorld {
  readonly sim: TrellisWorld;
  readonly guards: PageGuards;
  /** Overrides for how services behave, keyed by instance name or by service name. */
  readonly behaviors = new Map<string, Behavior>();
  /** Plugin services that a test provides to all hosts, by their keys. */
  readonly services = new Map<string, object>();
  readonly vault = new PageVault(() => {
    for (const index of this.sim.up()) this.#hosts[index]?.publish();
  });
  /** The clock that users of the web UI see. */
  readonly clock: Clock;
  readonly distant: LightweightHost[] = [];
  readonly #hosts: PageHost[] = [];
  readonly #founded: FoundedCluster;
  readonly #dir = mkdtempSync(join(tmpdir(), 'trellis-page-'));
  /** The open sessions, keyed by operator and host. */
  readonly #sessions = new Map<string, EditSession>();
  #aheadMs = 0;
  #api: Api | null = null;
  #port = otherApiPort;
  #timer: ReturnType<typeof setTimeout> | null = null;

  static async make(name: string, options: PageWorldOptions): Promise<PageWorld> {
    const founded = await createPageCluster(name, 'anna', options.startWallMs);
    const world = new PageWorld(founded, options);
    world.pass(2_000);
    // Lightweight hosts store no facts of others, so a full node may need many rounds to meet one that does.
    const isUnheard = () =>
      world
        .host(0)
        .node.hosts()
        .some((host) => host.level === undefined);
    for (let round = 0; round < 60 && isUnheard(); round++) world.pass(10_000);
    // A new cluster starts at the highest feature level that its release supports.
    const { envs = ['prod'], level = knownLevel } = options;
    for (const host of new Set(envs.map((env) => envs.indexOf(env))))
      await world.call('env/set', { key: 'level', value: String(level) }, { host });
    return world;
  }

  private constructor(founded: FoundedCluster, options: PageWorldOptions) {
    const { hostCount, roles = [], startWallMs, wholeCount = hostCount } = options;
    this.#founded = founded;
    const envs = Array.from(
      { length: hostCount },
      (_, index) => options.envs?.[index] ?? founded.kit.env,
    );
    const engines: PageEngine[] = [];
    const wallMs = (): number => this.clock.wallMs();
    this.sim = new TrellisWorld({
      seed: 1,
      nodeCount: hostCount,
      roles,
      envs,
      driftMax: 0,
      wallOffsetMsMax: 0,
      crypto: systemCrypto,
      kit: founded.kit,
      isStarted: false,
      makeEngine: (of) => {
        const engine = new PageEngine(of, { behaviors: this.behaviors, vault: this.vault, wallMs });
        engines.push(engine);
        return engine;
      },
      makeDistant: (host, index, ports) => {
        if (index < wholeCount) return null;
        const made = new LightweightHost({
          ports,
          clusterId: founded.kit.clusterId,
          host,
          index,
          members: sim.ids,
          whole: new Set(sim.ids.slice(0, wholeCount)),
          guards: this.guards,
        });
        this.distant.push(made);
        return made;
      },
      around: (host, index, { clock }) => {
        const engine = engines[index] as PageEngine;
        const own = { ...shared, guards: guards.get(envs[index]!)! };
        const made = new PageHost({ shared: own, host, index, engine, clock });
        this.#hosts[index] = made;
        return made;
      },
    });
    const { sim } = this;
    this.clock = {
      monotonicMs: () => performance.now() + this.#aheadMs,
      wallMs: () => Math.floor(wallStartMs + sim.host(0).wallOffsetMs + sim.nowMs),
      setTimer: (delayMs, fire) => {
        if (this.#api !== null) return systemClock.setTimer(delayMs, fire);
        const event = sim.scheduler.after(Math.max(0, delayMs), fire);
        return { cancel: () => sim.scheduler.cancel(event) };
      },
    };
    const guards = new Map([...new Set(envs)].map((env) => [env, this.#makeGuards(env, envs)]));
    this.guards = guards.get(envs[0]!)!;
    const shared: Shared = {
      dir: this.#dir,
      caPem: founded.caPem,
      clock: this.clock,
      guards: this.guards,
      vault: this.vault,
      services: this.services,
      streams: new PageStreams((from, to) => sim.network.isConnected(from, to)),
      apiPort: (index) => (index === 0 ? this.#port : otherApiPort),
    };
    this.setWall(startWallMs);
    sim.startAll();
  }

  host(index: number): PageHost {
    return this.#hosts[index] as PageHost;
  }

  /** Returns the index of the host with this name. */
  indexOf(name: string): number {
    const id = this.host(0)
      .node.allHosts()
      .find((host) => host.name === name)?.id;
    return this.sim.kitHosts.findIndex((host) => host.host === id);
  }

  // ---- Scenario setup ----

  /** Sets the wall clocks of all hosts to the given time. */
  setWall(wallMs: number): void {
    const byMs = wallMs - this.clock.wallMs();
    for (let index = 0; index < this.sim.nodeCount; index++) this.sim.jumpWallClock(index, byMs);
  }

  pass(ms: number): void {
    this.sim.run({ forMs: ms });
    this.#aheadMs += ms;
  }

  /** Calls the operation '<group>/<command>' as a logged-in operator, and advances virtual time until it returns. */
  async call<Data>(name: string, params: object = {}, actor: Actor = {}): Promise<Data> {
    const [group = '', command = ''] = name.split('/');
    const caller = { via: 'https', session: this.session(actor) } as const;
    const { bus } = this.host(actor.host ?? 0).daemon;
    return (await this.#done(bus.run({ group, command, params }, caller, actor.control))) as Data;
  }

  /** Adds an operator like `trellis operator add`, but without a passphrase, because tests never log in with one. */
  addOperator(name: string, rights: NonNullable<OperatorRecord['rights']>): void {
    const { kit } = this.#founded;
    const by = this.session({});
    const { sessions } = this.host(0).daemon.logins;
    const record = seal(
      {
        kind: 'operator',
        v: 1,
        clusterId: kit.clusterId,
        publicKey: kit.otherOperator(name).publicKey,
        name,
        seq: 0,
        isFirst: false,
        signedBy: by.id,
        rights,
      },
      (bytes) => sessions.sign(by.id, bytes),
    );
    this.host(0).node.addRecord(record);
  }

  /** Returns an operator's session on a host, and creates it if necessary. */
  session({ operator = this.#founded.operator, host = 0 }: Actor): EditSession {
    const key = `${operator} ${host}`;
    const { logins } = this.host(host).daemon;
    const known = this.#sessions.get(key);
    if (known !== undefined && logins.sessions.get(known.id) !== null) return known;
    const { kit } = this.#founded;
    const operatorKeys =
      operator === this.#founded.operator ? kit.operator : kit.otherOperator(operator);
    const { clusterId } = kit;
    const login = createLogin({
      clusterId,
      operator,
      operatorKeys,
      nowWallMs: this.clock.wallMs(),
    });
    const made = logins.begin(login);
    this.#sessions.set(key, made);
    return made;
  }

  async #done<T>(promise: Promise<T>): Promise<T> {
    let isDone = false;
    const end = (): void => void (isDone = true);
    promise.then(end, end);
    while (!isDone) {
      // On a busy machine, a virtual time limit could otherwise pass while a real file is being read.
      const isReading = process.getActiveResourcesInfo().some((one) => one.startsWith('FSReq'));
      if (this.#timer === null && !isReading) this.pass(stepMs);
      await yieldToEventLoop();
    }
    return promise;
  }

  // ---- Serving the web UI ----

  /** Starts the first host's API and lets time run. Returns the base URL, such as 'https://127.0.0.1:PORT'. */
  async open(): Promise<string> {
    this.setWall(Date.now());
    const host = this.host(0);
    const { access, bus, logins } = host.daemon;
    const page = new PageSource({ keptDir: join(this.#dir, 'page'), log: silentLog });
    this.#api = createApi({
      bus,
      tokens: host.tokens,
      version,
      clock: this.clock,
      log: silentLog,
      node: () => host.node,
      socketSession: (operator) => logins.current(operator),
      session: (id) => access.sessions.get(id),
      admission: () => null,
      joinScript: () => null,
      pinnedScript,
      bundleFile: async () => null,
      pageFile: (name) => page.file(name),
      metrics: () => [],
      isReady: () => true,
    });
    const certificate = await issueCertificate({
      authority: this.#founded.certificates,
      dnsNames: [`${host.node.clusterName}.trellis.internal`],
      addresses: [addressOf(0)],
      nowWallMs: Date.now(),
    });
    this.#port = await this.#api.openHttps({ address: addressOf(0), port: 0, certificate });
    host.publish();
    this.#follow(performance.now());
    return `https://${addressOf(0)}:${this.#port}`;
  }

  /** Returns a session in the form that the web UI stores, so that tests need not enter a passphrase. */
  login(actor: Actor = {}): LoginAnswer {
    const session = this.session(actor);
    return { ...describeLogin(session), token: this.host(actor.host ?? 0).tokens.issue(session) };
  }

  /** Returns a one-time login link. */
  async link(): Promise<string> {
    const { daemon } = this.host(0);
    const call = { group: 'operator', command: 'link', params: {} };
    const caller = { via: 'socket', session: this.session({}) } as const;
    const answer = await this.#done(daemon.bus.run(call, caller));
    return (answer as LoginLinkAnswer).url;
  }

  /** Ends all sessions on the first host. */
  endLogins(): void {
    this.host(0).daemon.logins.logout(null);
  }

  /** Stops the API, so that the web UI gets no more responses. */
  async close(): Promise<void> {
    await this.#api?.close();
    this.#api = null;
  }

  /** Pauses the simulation, which then advances only through `pass`. The API keeps responding. */
  stand(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
  }

  async stop(): Promise<void> {
    this.stand();
    for (const host of this.#hosts) host?.stopWork();
    await this.close();
    rmSync(this.#dir, { recursive: true, force: true });
  }

  #follow(sinceMs: number): void {
    this.#timer = setTimeout(() => {
      const nowMs = performance.now();
      const missedMs = nowMs - sinceMs;
      this.sim.run({ forMs: Math.min(missedMs, behindMsMax) });
      if (missedMs > behindMsMax) this.setWall(Date.now());
      this.#follow(nowMs);
    }, tickMs);
  }

  #makeGuards(env: string, envs: readonly string[]): PageGuards {
    const { sim } = this;
    const all = sim.kitHosts.map(({ host }) => host);
    const ids = all.filter((_, index) => envs[index] === env);
    const indexOf = (host: HostId): number => all.indexOf(host);
    const first = (): PageHost | undefined =>
      this.#hosts.find((_, index) => envs[index] === env && sim.isUp(index));
    return new PageGuards({
      env,
      version,
      voters: ids.slice(0, votersMax),
      scheduler: sim.scheduler,
      wallMs: () => this.clock.wallMs(),
      isReached: (from, to) => {
        const [a, b] = [indexOf(from), indexOf(to)];
        if (!sim.isUp(a) || !sim.isUp(b)) return false;
        return a === b || sim.network.isConnected(sim.host(a).id, sim.host(b).id);
      },
      inputs: () => first()?.node.leaseInputs() ?? null,
      hosts: () => ids,
      changed: () => {
        for (const index of sim.up()) this.#hosts[index]?.leasesChanged();
        for (const host of this.distant) host.publishLeases();
      },
    });
  }
}
