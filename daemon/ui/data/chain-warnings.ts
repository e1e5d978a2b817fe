/** Holds a call until the user has answered the two warnings for an edit that the previous environment has not tested. */
import { signal } from '@preact/signals';
import { ApiError } from '../client/api.ts';

export interface ChainWarning {
  readonly step: number;
  readonly env: string;
  readonly warning: string;
  readonly lines: readonly string[];
  readonly ticket: string;
  readonly answer: (isAccepted: boolean) => void;
}

export const chainWarning = signal<ChainWarning | null>(null);

/** Returns the parameters with which to repeat a call that failed with this error, or null to let it fail. */
export async function confirmChainWarning(error: unknown): Promise<object | null> {
  if (!(error instanceof ApiError) || error.code !== 'UNTESTED_CHANGE') return null;
  const details = error.details as Omit<ChainWarning, 'answer'>;
  const isAccepted = await new Promise<boolean>((answer) => {
    chainWarning.value = { ...details, answer };
  });
  chainWarning.value = null;
  return isAccepted ? { overrideTicket: details.ticket, overrideEnv: details.env } : null;
}
