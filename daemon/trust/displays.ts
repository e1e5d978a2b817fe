/**
 * Access tokens for displays, such as wall-mounted status screens. Each display gets a read-only web UI URL that stays
 * valid until the display is removed. This host stores only the hashes of the tokens, so reading the file does not
 * grant access.
 */
import { rmSync } from 'node:fs';
import { z } from 'zod';
import { nameSchema } from '../../crdt/records.ts';
import { ClusterError } from '../base/errors.ts';
import type { Log } from '../base/ports.ts';
import { writeSecretFile } from './secret-file.ts';
import { randomToken, hashToken } from './text-forms.ts';
import { defineState, readState } from '../system/state.ts';
import type { StatePlace } from '../../plugins/api.ts';
import { basename, dirname } from 'node:path';

export const displaysFile = 'displays.json';
const displaysMax = 32;
/** The prefix is part of the hashed token, so it cannot be changed to gain the other kind of access. */
const prefixes = { display: 'trellis_display_', metrics: 'trellis_metrics_' };

const storedDisplay = z.object({
  name: nameSchema,
  hash: z.string(),
  operator: z.string(),
  sinceWallMs: z.number(),
  isForMetrics: z.boolean().optional(),
});
type StoredDisplay = z.infer<typeof storedDisplay>;

const displaysState = defineState({
  name: displaysFile,
  shape: z.object({ v: z.literal(1), displays: z.array(storedDisplay) }),
  empty: { v: 1, displays: [] },
  ifDamaged: {
    report: "the tokens of this host's displays no longer work; add the displays again",
  },
});

export interface Display {
  readonly name: string;
  /** Set if the token reads `/metrics` instead of the status. */
  readonly isForMetrics?: boolean;
  /** A signal that is aborted when an operator removes the display, which revokes its access. */
  readonly gone: AbortSignal;
}

interface ActiveDisplay extends StoredDisplay {
  readonly end: AbortController;
}

export class Displays {
  readonly #path: string;
  readonly #place: StatePlace;
  /** The registered status displays by name. They are loaded from disk on first use, because most hosts have none. */
  #all: Map<string, ActiveDisplay> | null = null;

  constructor(path: string, log: Log, report?: StatePlace['reportDamage']) {
    this.#path = path;
    this.#place = {
      stateDir: dirname(path),
      reportDamage: (copy, consequence) => {
        log.error('displays.unreadable', { path: copy });
        report?.(copy, consequence);
      },
    };
  }

  list(): readonly StoredDisplay[] {
    return [...this.#known().values()].toSorted((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** Registers a status display and returns its access token. The token cannot be retrieved later. */
  add(name: string, made: Omit<StoredDisplay, 'name' | 'hash'>): string {
    const known = this.#known();
    if (known.has(name))
      throw new ClusterError('CONFLICT', {
        reason: `display ${name} already exists`,
        todo: `remove it with \`trellis display rm ${name}\`, or choose another name`,
      });
    if (known.size >= displaysMax)
      throw new ClusterError('CONFLICT', {
        reason: `this host has reached the limit of ${displaysMax} displays`,
        todo: 'remove one with `trellis display rm NAME`',
      });
    const token = prefixes[made.isForMetrics ? 'metrics' : 'display'] + randomToken(32);
    const one = { name, hash: hashToken(token), ...made, end: new AbortController() };
    this.#save([...known.values(), one]);
    known.set(name, one);
    return token;
  }

  remove(name: string): void {
    const known = this.#known();
    const one = known.get(name);
    if (one === undefined)
      throw new ClusterError('NOT_FOUND', { kind: 'display', name, list: 'trellis display ls' });
    this.#save([...known.values()].filter((other) => other !== one));
    known.delete(name);
    end(one);
  }

  /** Revokes the access tokens of all status displays. Called after the host leaves the cluster. */
  clear(): void {
    for (const one of this.#known().values()) end(one);
    this.#all = null;
    rmSync(this.#path, { force: true });
  }

  find(token: string): Display | null {
    const isForMetrics = token.startsWith(prefixes.metrics);
    if (!isForMetrics && !token.startsWith(prefixes.display)) return null;
    const hash = hashToken(token);
    const found = [...this.#known().values()].find((one) => one.hash === hash);
    return found === undefined ? null : { name: found.name, isForMetrics, gone: found.end.signal };
  }

  #known(): Map<string, ActiveDisplay> {
    if (this.#all !== null) return this.#all;
    const { displays } = readState({ ...displaysState, name: basename(this.#path) }, this.#place);
    this.#all = new Map(displays.map((one) => [one.name, { ...one, end: new AbortController() }]));
    return this.#all;
  }

  #save(displays: readonly StoredDisplay[]): void {
    const rows = displays.map(({ name, hash, operator, sinceWallMs, isForMetrics }) => ({
      name,
      hash,
      operator,
      sinceWallMs,
      isForMetrics,
    }));
    writeSecretFile(this.#path, `${JSON.stringify({ v: 1, displays: rows })}\n`);
  }
}

function end({ name, end: controller }: ActiveDisplay): void {
  controller.abort(new ClusterError('LOGIN_REQUIRED', { action: `display ${name}` }));
}
