/** Sends HTTP requests for its parent process, which starts it on the network of the test hosts. */
import { get } from 'node:http';
import { text } from 'node:stream/consumers';

export interface LanRequest {
  readonly id: number;
  readonly url: string;
}

export interface LanResponse {
  readonly id: number;
  /** Null if the request failed. */
  readonly body: string | null;
}

const timeoutMs = 2_000;

function fetchText(url: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { agent: false, signal: AbortSignal.timeout(timeoutMs) };
    get(url, options, (response) => resolve(text(response))).on('error', reject);
  });
}

process.on('message', ({ id, url }: LanRequest) => {
  const reply = (body: string | null): unknown => process.send?.({ id, body });
  fetchText(url).then(reply, () => reply(null));
});
