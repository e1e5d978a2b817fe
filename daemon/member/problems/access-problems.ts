/**
 * Tracks access problems that raise alerts: signatures made after a login was revoked, operators who removed each
 * other, and actions that get around approval by a second operator.
 */
import type { Roster } from '../../replication/access/roster.ts';
import { problemOf, type Problem } from '../../base/problem.ts';
import type { EventEntry } from '../../node-api.ts';

/** The kind of event, and of the alert that it raises, for an action that gets around a second operator's approval. */
export const bypassKind = 'approval-bypass';

/** How long an alert stays active after the signature or action that caused it. */
const rememberedMs = 24 * 3_600_000;
const subjectsMax = 32;

export class AccessProblems {
  readonly #roster: Roster;
  readonly #late = new Map<string, { readonly problem: Problem; readonly atMs: number }>();

  constructor(roster: Roster) {
    this.#roster = roster;
  }

  /** Records a signature that was made with a revoked login. `text` is the text of the corresponding event. */
  noteLate(text: string, details: Readonly<Record<string, unknown>>, nowMs: number): void {
    const { operator, from } = details as { operator: string; from: string };
    const subject = `${operator} from ${from}`;
    const todo = [
      `if ${operator} was working on ${from} while it was disconnected, log in again and repeat the change`,
      `otherwise the login's keys were stolen: ${this.#lockoutCommands(operator, from)}`,
    ].join('; ');
    this.#remember(problemOf('late-signature', { subject, text, todo }), nowMs);
  }

  /** Records an event of the kind `bypassKind`. Its details must have a `subject`. */
  noteBypass({ text, details }: Pick<EventEntry, 'text' | 'details'>, nowMs: number): void {
    const todo = 'check that this was agreed, then acknowledge it with `trellis alert ack`';
    this.#remember(
      problemOf(bypassKind, { subject: String(details?.['subject']), text, todo }),
      nowMs,
    );
  }

  #remember(problem: Problem, nowMs: number): void {
    this.#late.delete(problem.subject);
    this.#late.set(problem.subject, { problem, atMs: nowMs });
    for (const old of [...this.#late.keys()].slice(0, -subjectsMax)) this.#late.delete(old);
  }

  /**
   * Returns the commands that lock out an attacker who stole a login's keys. Omits the command for a host or operator
   * that was already removed.
   */
  #lockoutCommands(operator: string, from: string): string {
    const members = [...this.#roster.members().values()].map(({ record }) => record.name);
    const operators = this.#roster.operators().map(({ name }) => name);
    const steps = [
      ...(members.includes(from) ? [`\`trellis host remove ${from}\``] : []),
      ...(operators.includes(operator)
        ? [`\`trellis operator passwd --new-key\` as ${operator}`]
        : []),
    ];
    return steps.join(', then ') || 'the host and the operator have already been removed';
  }

  current(nowMs: number): readonly Problem[] {
    for (const [subject, { atMs }] of this.#late)
      if (nowMs - atMs > rememberedMs) this.#late.delete(subject);
    return [...this.#disputeProblems(), ...[...this.#late.values()].map(({ problem }) => problem)];
  }

  #disputeProblems(): readonly Problem[] {
    const authorization = this.#roster.authorization();
    if (authorization.disputed().size === 0) return [];
    const names = authorization
      .disputedOperators()
      .map(({ name }) => name)
      .toSorted();
    const subject = names.join(' and ') || 'a login';
    return [
      problemOf('disputed-operators', {
        subject,
        text: `${subject} removed each other: both are locked out, and automatic planning is paused`,
        todo: 'resolve this with the recovery key: `trellis operator recover --without NAME`',
      }),
    ];
  }
}
