export interface CheckRow {
  readonly name: string;
  readonly result: 'ok' | 'warn' | 'fail';
  readonly detail: string;
  /** The suggested next step, or '' if there is none. */
  readonly todo: string;
}

export interface DoctorAnswer {
  readonly ok: boolean;
  readonly host: string;
  readonly checks: readonly CheckRow[];
}
