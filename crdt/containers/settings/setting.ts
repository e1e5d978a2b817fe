/** Types that describe a container setting: its documentation, value type and validation. */
import type { Field } from '../../kinds/field.ts';

/** The value types of settings. `pairs` is a map of strings, and `lists` is a map of string lists. */
export interface SettingValues {
  text: string;
  texts: readonly string[];
  flag: boolean;
  count: number;
  bytes: number;
  pairs: Readonly<Record<string, string>>;
  lists: Readonly<Record<string, readonly string[]>>;
}

type Declared = 'title' | 'about' | 'example' | 'level' | 'privilege' | 'refersTo';

export interface Setting extends Required<Pick<Field, Declared>>, Pick<Field, 'isFreeText'> {
  readonly as: keyof SettingValues;
  /** Validates each string in the value. */
  readonly isText?: (text: string) => boolean;
  readonly isKey?: (key: string) => boolean;
  /** A description of the valid values that completes the error message 'must be …'. */
  readonly words?: string | readonly [type: string, example: string];
  readonly max?: number;
  /** Set if each environment needs its own value. All other container settings are promoted. */
  readonly promotion?: 'local';
  /** Set to 'nothing' if changing the setting does not affect running containers. By default they are recreated. */
  readonly change?: 'nothing';
}

export const like =
  (pattern: RegExp) =>
  (text: string): boolean =>
    pattern.test(text);

export const isPath = like(/^\/[^\0\n]*$/);
export const isMountPoint = like(/^\/[^\0\n:]*$/);
export const isHostName = like(/^[A-Za-z0-9]([A-Za-z0-9_.-]{0,61}[A-Za-z0-9])?$/);
/** Whether a string looks like an IPv4 or IPv6 address. For IPv6, only the character set is checked. */
export const isAddress = like(/^(\d{1,3}(\.\d{1,3}){3}|[0-9a-fA-F:]*:[0-9a-fA-F:.]+)$/);
export const isName = like(/^[a-z0-9]([a-z0-9.-]{0,100}[a-z0-9])?$/);
