/** Validates commands from the daemon and from users, and dispatches each to the lease that it applies to. */
import type { HostId } from '../../crdt/ids.ts';
import type { Acceptor } from './voter/acceptor.ts';
import type { Chain } from './chain/chain.ts';
import { pauseMsMax } from './holder/gate.ts';
import {
  abortedByPark,
  handoverInProgress,
  type GuardCommand,
  type GuardReply,
} from './guard-api.ts';
import { leaseLimits, type Instant, type LeaseName } from './model.ts';
import { clockMarginMs, clockRateError } from './profiles.ts';
import type { Shared } from './shared.ts';
import type { EventContext, PendingCommand } from './event-context.ts';
import type { Agents } from './holder/agents.ts';
import type { Lease } from './holder/lease.ts';
import type { DesiredLeases } from './desired-leases.ts';

/** The components of the lease state machine. */
export interface CoreParts {
  readonly shared: Shared;
  readonly agents: Agents;
  readonly acceptor: Acceptor;
  readonly chain: Chain;
  readonly desired: DesiredLeases;
}

/** A command that applies to several leases. The reply is sent once all of them have finished. */
interface Group {
  readonly id: number;
  left: number;
  fault: GuardReply | null;
}

type LeaseCommand = Extract<GuardCommand, { name: LeaseName | null }>;

interface Forcing extends PendingCommand {
  readonly generation: number;
}

/** How long a `force-voters` command may take once the wait for old leases to expire is over. */
const forceMsMax = 70_000;

export class Commands {
  readonly #parts: CoreParts;
  readonly #groups = new Map<number, Group>();
  #inner = 0;
  #forcing: Forcing | null = null;

  constructor(parts: CoreParts) {
    this.#parts = parts;
  }

  run(id: number, command: GuardCommand, turn: EventContext, now: Instant): void {
    turn.onInnerReply ??= (inner, reply) => this.#onInner(inner, reply, turn);
    switch (command.kind) {
      case 'acquire':
        return this.#acquire(id, command, turn);
      case 'exit':
        return this.#exit(id, command.isForced, turn);
      case 'force-voters':
        return this.#forceVoters(id, command.voters, command.assertDead, turn, now);
      case 'daemon-stopping':
        this.#parts.shared.isDaemonDue = false;
        return turn.reply(id, { isOk: true });
      case 'park':
      case 'unpark':
        if (command.name === null) return this.#all(id, command.kind, turn);
        return this.#runOnLease(id, command.name, command, turn);
      case 'pause':
      case 'resume':
      case 'confirm-copies':
      case 'switch':
      case 'release':
      case 'force-active':
      case 'prepared':
      case 'stopped':
      case 'settled':
      case 'start-failed':
        return this.#runOnLease(id, command.name, command, turn);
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

  #runOnLease(id: number, name: LeaseName, command: LeaseCommand, turn: EventContext): void {
    const agent = this.#parts.agents.get(name);
    if (!agent) return turn.refuse(id, 'LEASE_UNKNOWN', { name });
    this.#dispatch(id, command, agent.lease, turn);
    this.#parts.agents.touch(agent);
  }

  #dispatch(id: number, command: LeaseCommand, lease: Lease, turn: EventContext): void {
    const { source, target } = lease.handovers;
    const acknowledge = (isExpected: boolean): void => {
      if (isExpected) turn.reply(id, { isOk: true });
      else this.#busy(id, lease, 'no handover is waiting for this response', turn);
    };
    switch (command.kind) {
      case 'park':
      case 'unpark':
        return this.#park(id, command.kind, lease, turn);
      case 'pause':
        return this.#pause(id, lease, command.maxMs, turn);
      case 'resume':
        return this.#resume(id, lease, turn);
      case 'confirm-copies':
        if (command.epoch === lease.epoch) lease.copies.confirm(command.copies, turn);
        return turn.reply(id, { isOk: true });
      case 'switch':
        return this.#switch(id, lease, command.to, command.reason, turn);
      case 'release':
        return this.#release(id, lease, command.reason, turn);
      case 'force-active':
        return this.#forceActive(id, lease, command.of ?? null, turn);
      case 'prepared':
        return acknowledge(target.onPrepared(command.id, command.isReady, command.why, turn));
      case 'stopped':
        return acknowledge(source.onStopped(command, turn));
      case 'settled':
        return acknowledge(target.onSettled(command.id, command.isSettled, command.why, turn));
      case 'start-failed':
        if (!this.#isHeld(id, lease, turn)) return;
        if (command.epoch === lease.epoch) source.giveUp('start-failed', command.why, id, turn);
        else
          this.#busy(id, lease, `the current epoch is ${lease.epoch}, not ${command.epoch}`, turn);
    }
  }

  #isHeld(id: number, lease: Lease, turn: EventContext): boolean {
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
  #release(id: number, lease: Lease, why: string, turn: EventContext): void {
    const wasAsked = lease.candidate.cancel(turn);
    if (wasAsked && !lease.isHolding) turn.reply(id, { isOk: true });
    else if (this.#isHeld(id, lease, turn)) lease.handovers.source.giveUp('release', why, id, turn);
  }

  #pause(id: number, lease: Lease, maxMs: number, turn: EventContext): void {
    if (!(maxMs >= 1 && maxMs <= pauseMsMax)) {
      turn.refuse(id, 'INVALID', {
        reason: `the pause must last 1 to ${pauseMsMax} ms, not ${maxMs}`,
      });
      return;
    }
    if (!this.#isHeld(id, lease, turn)) return;
    const reason = lease.handovers.source.isGiving
      ? handoverInProgress
      : lease.gate.pause(turn, maxMs, id);
    if (reason !== null) this.#busy(id, lease, reason, turn);
  }

  #resume(id: number, lease: Lease, turn: EventContext): void {
    const reason = 'the workload did not stay paused until this request to resume it';
    if (lease.gate.resumePaused(turn)) turn.reply(id, { isOk: true, epoch: lease.epoch });
    else this.#busy(id, lease, reason, turn);
  }

  #switch(id: number, lease: Lease, to: HostId | null, reason: string, turn: EventContext): void {
    if (!this.#isHeld(id, lease, turn)) return;
    const { name } = lease;
    const others = lease.others();
    if (to === this.#parts.shared.self)
      turn.reply(id, { isOk: true, epoch: lease.epoch, holder: to });
    else if (lease.isFrozen)
      turn.refuse(id, 'LEASE_FROZEN', {
        name,
        reason: 'an operator froze the lease or its environment',
      });
    else if (lease.handovers.source.isGiving) this.#busy(id, lease, handoverInProgress, turn);
    else if (lease.isParking)
      this.#busy(id, lease, 'it is being parked (reserved for this host indefinitely)', turn);
    else if (to !== null && !others.includes(to))
      turn.refuse(id, 'LEASE_DENIED', { name, host: to, reason: 'it is no candidate' });
    else if (others.length === 0) this.#busy(id, lease, 'there is no other candidate host', turn);
    else lease.handovers.source.give(lease.newId(), to, reason, id, turn);
  }

  #acquire(
    id: number,
    command: Extract<GuardCommand, { kind: 'acquire' }>,
    turn: EventContext,
  ): void {
    const { name } = command.lease;
    if (
      name === '' ||
      name.length > leaseLimits.nameCharsMax ||
      this.#parts.desired.isListed(name)
    ) {
      turn.refuse(id, 'LEASE_DENIED', {
        name,
        host: this.#parts.shared.self,
        reason: 'the name is invalid or is reserved for a service or storage',
      });
      return;
    }
    const agent = this.#parts.agents.add(name);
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
    agent.lease.isByCommand = true;
    agent.lease.candidate.acquire(id, command, turn);
    this.#parts.agents.touch(agent);
  }

  #all(id: number, kind: 'park' | 'unpark', turn: EventContext): void {
    // Locks (leases with a cgroup that a client acquired) are never parked, because their client will have been
    // disconnected by the time the guard has restarted.
    const affected = [...this.#parts.agents.byName.values()].filter(({ lease }) =>
      kind === 'park' ? lease.isHolding && !(lease.isByCommand && lease.hasGate) : lease.isParked,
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
        agent.lease.handovers.source.giveUp('release', 'parked', inner, turn);
      else this.#park(inner, kind, agent.lease, turn);
      this.#parts.agents.touch(agent);
    }
  }

  #park(id: number, kind: 'park' | 'unpark', lease: Lease, turn: EventContext): void {
    const { name } = lease;
    const host = this.#parts.shared.self;
    if (kind === 'park' && lease.isByCommand) {
      const reason =
        'a lease that belongs to a client connection ends with that connection and cannot be parked (reserved indefinitely)';
      turn.refuse(id, 'LEASE_DENIED', { name, host, reason });
    } else if (kind === 'park' && lease.isFencing)
      this.#busy(id, lease, 'its previous holder is being fenced', turn);
    else if (lease.isParking)
      this.#busy(
        id,
        lease,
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
      else {
        lease.parking.park(id, turn);
        lease.handovers.source.abort(abortedByPark, turn);
      }
    } else if (lease.isParked) lease.parking.unpark(id, turn);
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

  #forceActive(id: number, lease: Lease, of: HostId | null, turn: EventContext): void {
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
      lease.candidate.force(id, of, longest + clockMarginMs, turn);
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
    const held = [...agents.leases()].find((lease) => lease.isHolding);
    const voters = chain.current()?.config.voters.length ?? 0;
    const isNeeded =
      (chain.isVoter() && voters > 1) || acceptor.leases.hasGrantOfOthers(shared.self, turn.monoMs);
    if (isForced || (!held && !isNeeded)) turn.reply(id, { isOk: true });
    else if (held)
      turn.refuse(id, 'LEASE_BUSY', { name: held.name, reason: `host ${shared.self} holds it` });
    else turn.refuse(id, 'LEASE_BUSY', { name: 'voters', reason: 'this host is a voter' });
  }

  #busy(id: number, lease: Lease, reason: string, turn: EventContext): void {
    turn.refuse(id, 'LEASE_BUSY', { name: lease.name, reason });
  }

  #noQuorum(id: number, reason: string, turn: EventContext): void {
    turn.refuse(id, 'NO_QUORUM', { env: this.#parts.chain.ref().env, reason });
  }
}
