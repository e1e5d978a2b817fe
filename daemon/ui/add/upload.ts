/** Uploads an archive to the cluster in chunks. The archive is identified by its hash. */
import { call } from '../data/api.ts';
import { base64 } from '../data/base64.ts';

/** The chunk size, chosen so that a base64-encoded chunk and its JSON wrapper fit in one request. */
const pieceBytes = 90_000;

export async function upload(hash: string, archive: Uint8Array): Promise<void> {
  const ending = new AbortController();
  const { signal } = ending;
  const feed = async (number: string): Promise<void> => {
    const send = (seq: number, line: object): Promise<unknown> =>
      call(`calls/${number}/input`, { seq, lines: [line] }, { signal });
    let seq = 0;
    for (let at = 0; at < archive.length; at += pieceBytes)
      await send(seq++, { type: 'input', bytes: base64(archive.subarray(at, at + pieceBytes)) });
    await send(seq, { type: 'end' });
  };
  const onCall = (number: string): void => {
    feed(number).catch((error: unknown) => ending.abort(error));
  };
  const put = { group: 'file', command: 'put', params: { hash } };
  await call('calls', put, { signal, onCall });
}
