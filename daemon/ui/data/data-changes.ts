/** Holds a call until the user has answered whether it may change existing data. */
import { signal } from '@preact/signals';
import { ApiError } from '../client/api.ts';

export const dataQuestion = signal<{
  readonly lines: readonly string[];
  readonly answer: (isAccepted: boolean) => void;
} | null>(null);

/** Returns the ticket with which to repeat a call that failed with this error, or null to let it fail. */
export async function confirmDataChange(error: unknown): Promise<string | null> {
  const { dataTicket, plan } = error instanceof ApiError ? error.details : {};
  if (typeof dataTicket !== 'string') return null;
  const isAccepted = await new Promise<boolean>((answer) => {
    dataQuestion.value = { lines: plan as readonly string[], answer };
  });
  dataQuestion.value = null;
  if (isAccepted) return dataTicket;
  throw Object.assign(error as ApiError, { message: 'Nothing was changed.' });
}
