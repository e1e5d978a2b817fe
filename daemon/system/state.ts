/** State that persists across daemon restarts, in JSON files. A damaged file is not a missing one. */
import { existsSync, readFileSync, renameSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { ZodType } from 'zod';
import { parseAs, type Parsed } from '../../crdt/shapes.ts';
import { PluginError, type StatePlace } from '../../plugins/api.ts';
import { writeFileAtomic } from './atomic-file.ts';
import { oneAtATime } from '../base/one-at-a-time.ts';
import { reasonOf } from '../base/errors.ts';

export interface StateDefinition<State> {
  /** The path below the state directory. */
  readonly name: string;
  /** Unless the state is recomputed, the shape must reject damage instead of falling back to defaults. */
  readonly shape: ZodType;
  /** The state while the file does not exist. */
  readonly empty: State;
  /**
   * What happens if the file cannot be read or parsed.
   * - `recompute`: it counts as empty, because nothing is lost.
   * - `report`: it counts as empty and is renamed to NAME.damaged. The host reports the given consequence until an
   *   operator deletes that file.
   * - `refuse`: reading throws STATE_DAMAGED with the given advice, because continuing could lose data.
   */
  readonly ifDamaged: 'recompute' | { readonly report: string } | { readonly refuse: string };
}

export function defineState<Shape extends ZodType>(
  definition: StateDefinition<Parsed<Shape>> & { readonly shape: Shape },
): StateDefinition<Parsed<Shape>> {
  return definition;
}

/** These errors say nothing about the file. */
export const transientCodes = new Set(['EMFILE', 'ENFILE', 'ENOMEM']);

export function readState<State>(definition: StateDefinition<State>, place: StatePlace): State {
  const { name, shape, empty, ifDamaged } = definition;
  const path = join(place.stateDir, name);
  let detail: string | null = null;
  let state = empty;
  try {
    const parsed = parseAs(shape, JSON.parse(readFileSync(path, 'utf8')));
    if (parsed === null) detail = 'its content is invalid';
    else state = parsed as State;
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (transientCodes.has(code) && ifDamaged !== 'recompute') throw error;
    // The message of a syntax error quotes the file, which may contain secrets.
    if (error instanceof SyntaxError) detail = 'it is not valid JSON';
    else if (code !== 'ENOENT') detail = reasonOf(error);
  }
  if (ifDamaged === 'recompute') return state;
  if ('refuse' in ifDamaged) {
    if (detail === null) return state;
    const [reason, todo] = [`${path} is damaged: ${detail}`, ifDamaged.refuse];
    const details = { name: path, detail, reason, todo };
    throw new PluginError('STATE_DAMAGED', details, `${reason}; ${todo}`);
  }
  if (place.reportDamage === undefined) throw new Error(`${name} needs a way to report damage`);
  const copy = `${path}.damaged`;
  try {
    if (detail !== null) renameSync(path, copy);
  } catch (error) {
    place.reportDamage(path, `${ifDamaged.report} (it could not be renamed: ${reasonOf(error)})`);
  }
  if (existsSync(copy)) place.reportDamage(copy, ifDamaged.report);
  return state;
}

export class StateFile<State> {
  readonly path: string;
  readonly #definition: StateDefinition<State>;
  readonly #place: StatePlace;
  readonly #inTurn = oneAtATime();
  /** The text is kept, so that a later change of the caller's objects is not mistaken for the saved state. */
  #saved: { readonly state: State; readonly text: string } | null = null;

  constructor(definition: StateDefinition<State>, place: StatePlace) {
    this.path = join(place.stateDir, definition.name);
    this.#definition = definition;
    this.#place = place;
  }

  /** The state that is on the disk. The file is read on first use, and again for as long as it is refused. */
  get now(): State {
    return this.#load().state;
  }

  /** Changes some fields, atomically and durably. */
  save(changes: Partial<State>): Promise<void> {
    return this.#inTurn(() => this.#write({ ...this.now, ...changes }));
  }

  /** Replaces the whole state, atomically and durably. */
  replace(state: State): Promise<void> {
    return this.#inTurn(() => this.#write(state));
  }

  remove(): Promise<void> {
    return this.#inTurn(async () => {
      await rm(this.path, { force: true });
      this.#saved = null;
    });
  }

  #load(): { readonly state: State; readonly text: string } {
    if (this.#saved !== null) return this.#saved;
    const state = readState(this.#definition, this.#place);
    return (this.#saved = { state, text: JSON.stringify(state) });
  }

  async #write(state: State): Promise<void> {
    const text = JSON.stringify(state);
    if (text === this.#load().text) return;
    await writeFileAtomic(this.path, text);
    this.#saved = { state, text };
  }
}
