export interface CapacityAnswer {
  readonly services: readonly ScaledService[];
  readonly roles: readonly RentingRole[];
}

export interface ScaledService {
  readonly service: string;
  readonly instances: number;
  readonly min: number;
  readonly max: number;
  /** The number of instances that the current load calls for. */
  readonly wanted: number;
  /** The load per instance and its target. */
  readonly load: string;
  /** Why the number cannot follow the load, or ''. */
  readonly details: string;
}

export interface RentingRole extends RentingStatus {
  readonly role: string;
  readonly provider: string;
  readonly size: string;
  readonly max: number;
  /** The host that calls the provider, or null if no authorized host is online. */
  readonly manager: string | null;
}

export interface RentingStatus {
  /** The hourly price of one machine, or '' if it is not known. */
  readonly price: string;
  readonly machines: readonly RentedMachine[];
  readonly problem: { readonly text: string; readonly todo: string } | null;
  /** Whether renting has stopped after repeated failures. */
  readonly isStopped: boolean;
  /** The change that is due but not being made, or ''. */
  readonly advice: string;
}

export interface RentedMachine {
  readonly name: string;
  /** The ID of its host, or '' if it has none. */
  readonly host: string;
  readonly state: 'starting' | 'running' | 'releasing' | 'deleting' | 'stuck';
  readonly reason: string;
  /** What an operator must do, or ''. */
  readonly todo: string;
}
