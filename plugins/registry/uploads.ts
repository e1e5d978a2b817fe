/** Unpacks uploads into the blob store as they arrive, and remembers the digests under which clients know them. */
import { z } from 'zod';
import { join } from 'node:path';
import { createHash, randomUUID, type Hash } from 'node:crypto';
import { PassThrough, type Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { ClusterError, reasonOf, invalid } from '../../daemon/base/errors.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import type { PluginKey } from '../api.ts';
import { storeUnpacked } from '../docker/images/image-export.ts';
import type { BlobRef } from '../docker/images/manifest.ts';
import { defineState, readState } from '../../daemon/system/state.ts';
import { recordOf, textAs } from '../../crdt/shapes.ts';
import { LatestFile } from '../../daemon/store/latest-file.ts';

export const uploadsKey: PluginKey<Uploads> = 'registry-uploads';
const uploadsMax = 8;
const idleMsMax = 3_600_000;
/** An upload that has been idle for this long gives way to one that is waiting. */
const abandonedMs = 60_000;
const waitMsMax = 300_000;
const digestsMax = 2_000;

type Host = Pick<HostContext, 'blobs' | 'clock' | 'timers' | 'log'>;

/** Without it, clients upload some layers again. */
const digestsState = defineState({
  name: 'digests.json',
  shape: recordOf(z.object({ hash: textAs<BlobRef['hash']>(), sizeBytes: z.number() })),
  empty: {},
  ifDamaged: 'recompute',
});

export interface Upload {
  readonly id: string;
  readonly input: PassThrough;
  readonly sum: Hash;
  readonly stored: Promise<BlobRef>;
  sizeBytes: number;
  activeMs: number;
}

export class Uploads {
  readonly open = new Map<string, Upload>();
  readonly #host: Host;
  readonly #file: LatestFile;
  readonly #digests: Map<string, BlobRef>;

  constructor(host: Host, stateDir: string) {
    this.#host = host;
    this.#digests = new Map(Object.entries(readState(digestsState, { stateDir })));
    this.#file = new LatestFile(join(stateDir, digestsState.name));
  }

  /** Waits for a free slot, because some clients start all layers at once. Rejects with BUSY. */
  async begin(signal: AbortSignal): Promise<Upload> {
    const { blobs, clock, timers } = this.#host;
    for (const endMs = clock.monotonicMs() + waitMsMax; this.open.size >= uploadsMax;) {
      if (clock.monotonicMs() >= endMs)
        throw new ClusterError('BUSY', { max: uploadsMax, what: 'uploads' });
      this.stop(abandonedMs);
      await timers.sleep(100, signal);
    }
    const [id, input] = [randomUUID(), new PassThrough({ highWaterMark: 256 << 10 })];
    const stored = storeUnpacked(blobs, input).catch((error: unknown) => {
      if (error instanceof ClusterError) throw error;
      throw invalid(`cannot unpack the layer: ${reasonOf(error)}`);
    });
    void Promise.allSettled([stored]).then(() => input.destroy());
    const stopChecking = timers.every(abandonedMs, () => this.stop(idleMsMax));
    input.once('close', stopChecking);
    // A failed upload stays listed for a moment, so that the client's next request gets the reason.
    const forget = (): void => void this.open.delete(id);
    stored.then(forget, () => timers.after(5_000, forget));
    const activeMs = clock.monotonicMs();
    this.open.set(id, { id, input, stored, sum: createHash('sha256'), sizeBytes: 0, activeMs });
    return this.open.get(id)!;
  }

  /** Cancels the upload if the body is cut off. */
  async append(upload: Upload, body: Readable): Promise<void> {
    const { input, stored } = upload;
    body.on('data', (chunk: Buffer) => {
      upload.sum.update(chunk);
      upload.sizeBytes += chunk.length;
      upload.activeMs = this.#host.clock.monotonicMs();
    });
    body.pipe(input, { end: false });
    const received = finished(body).catch(() => void input.destroy());
    await Promise.race([received, stored]).finally(() => body.unpipe(input));
  }

  async finish({ input, sum, stored, sizeBytes }: Upload, digest: string): Promise<void> {
    const actual = `sha256:${sum.copy().digest('hex')}`;
    if (actual !== digest) {
      input.destroy();
      throw invalid(`the data has digest ${actual}, not ${digest}`);
    }
    input.end();
    this.remember(digest, { hash: (await stored).hash, sizeBytes });
  }

  /** Returns the hash of the unpacked data and the size of the upload, if this host still has the data. */
  find(digest: string): BlobRef | undefined {
    const found = this.#digests.get(digest);
    return found && this.#host.blobs.has(found.hash) ? found : undefined;
  }

  remember(digest: string, blob: BlobRef): void {
    const known = this.#digests;
    known.delete(digest);
    if (known.set(digest, blob).size > digestsMax) known.delete(known.keys().next().value!);
    this.#file.keep(JSON.stringify(Object.fromEntries(known)), this.#host.log);
  }

  /** Cancels the uploads that have been idle for this long. */
  stop(idleMs = 0): void {
    for (const { activeMs, input } of this.open.values())
      if (this.#host.clock.monotonicMs() - activeMs >= idleMs) input.destroy();
  }
}
