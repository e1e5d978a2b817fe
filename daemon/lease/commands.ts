/** Validates commands from the daemon and from users, and dispatches each to the lease that it applies to. */
import type { HostId } from '../../crdt/ids.ts';
import type { Acceptor } from './voter/acceptor.ts';
import type { LeaseAgent } from './holder/agent.ts';
import type { Chain } from './chain/chain.ts';
import { pauseMsMax } from './holder/gate.ts';
import { handoverInProgress, type GuardCommand, type GuardReply } from './guard-api.ts';
import { leaseLimits, type Instant, type LeaseName } from './model.ts';
import { clockMarginMs, clockRateError } from './profiles.ts';
import type { Shared } from './shared.ts';
import type { EventContext, PendingCommand } from './event-context.ts';

export interface CommandParts {
  readonly shared: Shared;
  readonly agents: ReadonlyMap<LeaseName, LeaseAgent>;
  readonly acceptor: Acceptor;
  readonly chain: Chain;
  readonly isListed: (name: LeaseName) => boolean;
  /**
   * Returns the object that manages the lease on this host, creating it if necessary. Returns null if the lease limit
   * is reached.
   */
  readonly agent: (name: LeaseName) => LeaseAgent | null;
  readonly touch: (agent: LeaseAgent) => void;
  readonly daemonStopping: () => void;
}

/** A command that applies to several leases. The reply is sent once all of them have finished. */
interface Group {
  readonly id: number;
  left: number;
  fault: GuardReply | null;
}

interface Forcing extends PendingCommand {
  readonly generation: number;
}

/** How long a `force-voters` command may take once the wait for old leases to expire is over. */
const forceMsMax = 70_000;

export class Commands {
  readonly #parts: CommandParts;
  readonly #groups = new Map<number, Group>();
  #inner = 0;
  #forcing: Forcing | null = null;

  constructor(parts: CommandParts) {
    this.#parts = parts;
  }

  run(id: number, command: GuardCommand, turn: EventContext, now: Instant): void {
    turn.onInnerReply ??= (inner, reply) => this.#onInner(inner, reply, turn);
    switch (command.kind) {
      case 'acquire':
        this.#acquire(id, command, turn);
        return;
      case 'park':
      case 'unpark':
        if (command.name === null) this.#all(id, command.kind, turn);
        else
          this.#one(id, command.name, turn, (agent) => this.#park(id, command.kind, agent, turn));
        return;
      case 'force-voters':
        this.#forceVoters(id, command.voters, command.assertDead, turn, now);
        return;
      case 'pause':
        this.#one(id, command.name, turn, (agent) => this.#pause(id, agent, command.maxMs, turn));
        return;
      case 'resume':
        this.#one(id, command.name, turn, (agent) => {
          if (agent.lease.gate.resumePaused(turn))
            turn.reply(id, { isOk: true, epoch: agent.lease.epoch });
          else
            this.#busy(
              id,
              agent,
              'the workload did not stay paused until this request to resume it',
              turn,
            );
        });
        return;
      case 'confirm-copies':
        this.#one(id, command.name, turn, ({ lease }) => {
          if (command.epoch === lease.epoch) lease.copies.confirm(command.copies, turn);
          turn.reply(id, { isOk: true });
        });
        return;
      case 'daemon-stopping':
        this.#parts.daemonStopping();
        turn.reply(id, { isOk: true });
        return;
      case 'exit':
        this.#exit(id, command.isForced, turn);
        return;
      case 'switch':
      case 'release':
      case 'force-active':
      case 'prepared':
      case 'stopped':
      case 'settled':
      case 'start-failed':
        this.#one(id, command.name, turn, (agent) => this.#onAgent(id, command, agent, turn));
    }
  }

  nextMs(): number {
    return this.#forcing?.untilMs ?? Infinity;
  }

  /** Replies to a `force-voters` command once the new voters are active or the command has timed out. */
  tick(turn: EventContext): void {
    const forcing = this.#forcing;
    if (!forcing) return;
    if (this.#parts.chain.ref().generation > forcing.generation) {
      this.#forcing = null;
      turn.reply(forcing.id, { isOk: true });
    } else if (turn.authorityMs >= forcing.untilMs) {
      this.#forcing = null;
      this.#noQuorum(forcing.id, 'not all surviving voters responded', turn);
    }
  }

  #one(id: number, name: LeaseName, turn: EventContext, act: (agent: LeaseAgent) => void): void {
    const agent = this.#parts.agents.get(name);
    if (!agent) {
      turn.refuse(id, 'LEASE_UNKNOWN', { name });
      return;
    }
    act(agent);
    this.#parts.touch(agent);
  }

  #onAgent(
    id: number,
    command: Extract<
      GuardCommand,
      {
        kind:
          | 'switch'
          | 'release'
          | 'force-active'
          | 'prepared'
          | 'stopped'
          | 'settled'
          | 'start-failed';
      }
    >,
    agent: LeaseAgent,
    turn: EventContext,
  ): void {
    const { lease } = agent;
    switch (command.kind) {
      case 'switch':
        this.#switch(id, agent, command.to, command.reason, turn);
        return;
      case 'release':
        this.#release(id, agent, command.reason, turn);
        return;
      case 'force-active':
        this.#forceActive(id, agent, command.of ?? null, turn);
        return;
      case 'prepared':
        this.#acknowledge(
          id,
          agent,
          turn,
          lease.handovers.target.onPrepared(command.id, command.isReady, command.why, turn),
        );
        return;
      case 'stopped':
        this.#acknowledge(id, agent, turn, lease.handovers.source.onStopped(command, turn));
        return;
      case 'settled':
        this.#acknowledge(
          id,
          agent,
          turn,
          lease.handovers.target.onSettled(command.id, command.isSettled, command.why, turn),
        );
        return;
      case 'start-failed':
        if (!this.#isHeld(id, agent, turn)) return;
        if (command.epoch === lease.epoch)
          lease.handovers.source.giveUp('start-failed', lease.newId(), command.why, id, turn);
        else
          this.#busy(id, agent, `the current epoch is ${lease.epoch}, not ${command.epoch}`, turn);
    }
  }

  #acknowledge(id: number, agent: LeaseAgent, turn: EventContext, isExpected: boolean): void {
    if (isExpected) turn.reply(id, { isOk: true });
    else this.#busy(id, agent, 'no handover is waiting for this response', turn);
  }

  #isHeld(id: number, agent: LeaseAgent, turn: EventContext): boolean {
    const { lease } = agent;
    const host = this.#parts.shared.self;
    if (lease.isParked) turn.refuse(id, 'LEASE_PARKED', { name: lease.name, host });
    else if (!lease.isHolding)
      turn.refuse(id, 'LEASE_NOT_HELD', {
        name: lease.name,
        host,
        reason: 'another host may hold it',
      });
    return lease.isHolding && !lease.isParked;
  }

  /**
   * Releases the lease. Also cancels any pending request for it, which could otherwise acquire the lease for a client
   * that has disconnected.
   */
  #release(id: number, agent: LeaseAgent, why: string, turn: EventContext): void {
    const { lease } = agent;
    const wasAsked = agent.cancelAcquire(turn);
    if (wasAsked && !lease.isHolding) turn.reply(id, { isOk: true });
    else if (this.#isHeld(id, agent, turn))
      lease.handovers.source.giveUp('release', lease.newId(), why, id, turn);
  }

  #pause(id: number, agent: LeaseAgent, maxMs: number, turn: EventContext): void {
    const { lease } = agent;
    if (!(maxMs >= 1 && maxMs <= pauseMsMax)) {
      turn.refuse(id, 'INVALID', {
        reason: `the pause must last 1 to ${pauseMsMax} ms, not ${maxMs}`,
      });
      return;
    }
    if (!this.#isHeld(id, agent, turn)) return;
    const reason = lease.handovers.source.isGiving
      ? handoverInProgress
      : lease.gate.pause(turn, maxMs, id);
    if (reason !== null) this.#busy(id, agent, reason, turn);
  }

  #switch(
    id: number,
    agent: LeaseAgent,
    to: HostId | null,
    reason: string,
    turn: EventContext,
  ): void {
    const { lease } = agent;
    if (!this.#isHeld(id, agent, turn)) return;
    const { name } = lease;
    const others = lease.others();
    if (to === this.#parts.shared.self)
      turn.reply(id, { isOk: true, epoch: lease.epoch, holder: to });
    else if (lease.isFrozen)
      turn.refuse(id, 'LEASE_FROZEN', {
        name,
        reason: 'an operator froze the lease or its environment',
      });
    else if (lease.handovers.source.isGiving) this.#busy(id, agent, handoverInProgress, turn);
    else if (lease.isParking)
      this.#busy(id, agent, 'it is being parked (reserved for this host indefinitely)', turn);
    else if (to !== null && !others.includes(to))
      turn.refuse(id, 'LEASE_DENIED', { name, host: to, reason: 'it is no candidate' });
    else if (others.length === 0) this.#busy(id, agent, 'there is no other candidate host', turn);
    else lease.handovers.source.give(lease.newId(), to, reason, id, turn);
  }

  #acquire(
    id: number,
    command: Extract<GuardCommand, { kind: 'acquire' }>,
    turn: EventContext,
  ): void {
    const { name } = command.lease;
    if (name === '' || name.length > leaseLimits.nameCharsMax || this.#parts.isListed(name)) {
      turn.refuse(id, 'LEASE_DENIED', {
        name,
        host: this.#parts.shared.self,
        reason: 'the name is invalid or is reserved for a service or storage',
      });
      return;
    }
    const agent = this.#parts.agent(name);
    if (!agent || agent.lease.desired !== null || !agent.lease.isIdle) {
      turn.refuse(id, 'LEASE_BUSY', {
        name,
        reason: agent
          ? 'this host already holds or is acquiring it'
          : 'this host has too many leases',
      });
      return;
    }
    const { self } = this.#parts.shared;
    const { candidates } = command.lease;
    agent.setDesired(
      { ...command.lease, candidates: candidates.includes(self) ? candidates : [self] },
      turn,
    );
    agent.acquire(id, command, turn);
    this.#parts.touch(agent);
  }

  #all(id: number, kind: 'park' | 'unpark', turn: EventContext): void {
    // Locks are never parked (kept across a guard restart), because the client that holds a lock will have been
    // disconnected by then.
    const affected = [...this.#parts.agents.values()].filter((agent) =>
      kind === 'park' ? agent.lease.isHolding && !isLock(agent) : agent.lease.isParked,
    );
    if (affected.length === 0) {
      turn.reply(id, { isOk: true });
      return;
    }
    const group: Group = { id, left: affected.length, fault: null };
    for (const agent of affected) {
      const inner = --this.#inner;
      this.#groups.set(inner, group);
      // A lease without a cgroup has no workload to keep running, so release it and let another host take over.
      if (kind === 'park' && !agent.lease.hasGate)
        agent.lease.handovers.source.giveUp('release', agent.lease.newId(), 'parked', inner, turn);
      else this.#park(inner, kind, agent, turn);
      this.#parts.touch(agent);
    }
  }

  #park(id: number, kind: 'park' | 'unpark', agent: LeaseAgent, turn: EventContext): void {
    const { lease } = agent;
    const { name } = lease;
    const host = this.#parts.shared.self;
    if (kind === 'park' && lease.isByCommand) {
      const reason =
        'a lease that belongs to a client connection ends with that connection and cannot be parked (reserved indefinitely)';
      turn.refuse(id, 'LEASE_DENIED', { name, host, reason });
    } else if (kind === 'park' && lease.isFencing)
      this.#busy(id, agent, 'its previous holder is being fenced', turn);
    else if (lease.isParking)
      this.#busy(
        id,
        agent,
        'it is being parked (reserved for this host indefinitely) or unparked',
        turn,
      );
    else if (kind === 'park') {
      if (lease.isParked) turn.reply(id, { isOk: true, epoch: lease.epoch });
      else if (!lease.isHolding)
        turn.refuse(id, 'LEASE_NOT_HELD', {
          name,
          host,
          reason: 'only its holder can park it (reserve it indefinitely)',
        });
      else agent.park(id, turn);
    } else if (lease.isParked) agent.unpark(id, turn);
    else if (lease.isHolding) turn.reply(id, { isOk: true, epoch: lease.epoch });
    else
      turn.refuse(id, 'LEASE_NOT_HELD', {
        name,
        host,
        reason: 'it is not parked (reserved indefinitely) by this host',
      });
  }

  #onInner(inner: number, reply: GuardReply, turn: EventContext): void {
    const group = this.#groups.get(inner);
    if (!group) return;
    this.#groups.delete(inner);
    if (!reply.isOk) group.fault ??= reply;
    if (--group.left === 0) turn.reply(group.id, group.fault ?? { isOk: true });
  }

  #forceActive(id: number, agent: LeaseAgent, of: HostId | null, turn: EventContext): void {
    const { lease } = agent;
    const { self, electorate } = this.#parts.shared;
    const { name } = lease;
    if (lease.isHolding) turn.reply(id, { isOk: true, epoch: lease.epoch, holder: self });
    else if (lease.isParked) turn.refuse(id, 'LEASE_PARKED', { name, host: self });
    else if (
      ![...(lease.desired?.candidates ?? []), ...(lease.desired?.forceable ?? [])].includes(self)
    )
      turn.refuse(id, 'LEASE_DENIED', { name, host: self, reason: 'this host is no candidate' });
    else if (!electorate) this.#noQuorum(id, 'this host does not know the voters yet', turn);
    else {
      const longest = (electorate.ttlMsMax * (1 + clockRateError)) / (1 - clockRateError);
      agent.force(id, of, longest + clockMarginMs, turn);
    }
  }

  #forceVoters(
    id: number,
    voters: readonly HostId[],
    assertDead: readonly HostId[],
    turn: EventContext,
    now: Instant,
  ): void {
    const { chain } = this.#parts;
    if (this.#forcing) {
      turn.refuse(id, 'LEASE_BUSY', {
        name: 'voters',
        reason: 'a forced change of voters is already in progress',
      });
      return;
    }
    const { generation } = chain.ref();
    const answer = chain.force(voters, assertDead, now);
    if (!answer.isOk) {
      turn.refuse(id, 'INVALID', {
        reason: `cannot replace the voters by force: ${answer.reason}`,
      });
      return;
    }
    for (const effect of answer.effects) turn.push(effect);
    const untilMs = turn.authorityMs + answer.waitMs + forceMsMax;
    this.#forcing = { id, generation, untilMs };
  }

  #exit(id: number, isForced: boolean, turn: EventContext): void {
    const { agents, chain, acceptor, shared } = this.#parts;
    const held = [...agents.values()].find(({ lease }) => lease.isHolding)?.lease;
    const voters = chain.current()?.config.voters.length ?? 0;
    const isNeeded = (chain.isVoter() && voters > 1) || acceptor.hasGrantOfOthers(turn.monoMs);
    if (isForced || (!held && !isNeeded)) turn.reply(id, { isOk: true });
    else if (held)
      turn.refuse(id, 'LEASE_BUSY', { name: held.name, reason: `host ${shared.self} holds it` });
    else turn.refuse(id, 'LEASE_BUSY', { name: 'voters', reason: 'this host is a voter' });
  }

  #busy(id: number, agent: LeaseAgent, reason: string, turn: EventContext): void {
    turn.refuse(id, 'LEASE_BUSY', { name: agent.lease.name, reason });
  }

  #noQuorum(id: number, reason: string, turn: EventContext): void {
    turn.refuse(id, 'NO_QUORUM', { env: this.#parts.chain.ref().env, reason });
  }
}

/**
 * Whether the lease is a lock, as used by `trellis lock`: a client acquired it directly, and it has a cgroup to run
 * processes in.
 */
function isLock(agent: LeaseAgent): boolean {
  const { lease } = agent;
  return lease.isByCommand && lease.hasGate;
}
