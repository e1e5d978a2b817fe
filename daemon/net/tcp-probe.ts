import { isCode } from '../../plugins/shared/system-calls.ts';
import { tryConnect } from '../../plugins/shared/try-connect.ts';

/** Whether a machine accepts or refuses a connection within a second. */
export async function respondsToTcp(host: string, port: number): Promise<boolean> {
  const error = await tryConnect({ host, port }, 1_000);
  return error === null || isCode(error, 'ECONNREFUSED');
}
