/** The responses and limits of the `link` commands. */
import type { EditAnswer } from '../../daemon/answers/edit.ts';

export const addressesMax = 8;
export const clusterIdPattern = /^[0-9a-f]{32}$/;

/** A cluster that this one promotes from. */
export interface OutgoingLink {
  readonly name: string;
  readonly cluster: string;
  readonly addresses: readonly string[];
}

/** A cluster that may read the published changes of the environment `env`. */
export interface IncomingLink {
  readonly name: string;
  readonly cluster: string;
  readonly env: string;
}

export interface LinksAnswer {
  /** The ID of this cluster. */
  readonly cluster: string;
  readonly outgoing: readonly OutgoingLink[];
  readonly incoming: readonly IncomingLink[];
}

export interface LinkChanged extends EditAnswer {
  readonly summary: string;
}
