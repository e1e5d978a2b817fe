/** Sends an image from the Docker on the user's machine to a context's host, without the layers that the host has. */
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { mkdtempDisposable, open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough, type Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { createGzip } from 'node:zlib';
import type { Hash } from '../../../crdt/ids.ts';
import type { Blobs } from '../../../plugins/api.ts';
import { exportImage } from '../../../plugins/docker/images/image-export.ts';
import { encodeManifest } from '../../../plugins/docker/images/manifest.ts';
import type { Run } from '../../commands/spec.ts';
import { ClusterError, reasonOf } from '../../base/errors.ts';
import { sendStream } from '../../compose/send-blob.ts';

/** Returns the hash of the image's manifest. */
export async function uploadImage(run: Run, image: string): Promise<string> {
  const format = '--format={{.Id}}{{range .RootFS.Layers}} {{.}}{{end}}';
  const described = await docker(run, image, ['inspect', format, '--', image], text);
  const [id = '', ...layers] = described.trim().split(' ');
  await using directory = await mkdtempDisposable(join(tmpdir(), 'trellis-image-'));
  const blobs = { put: uploader(run, image, join(directory.path, 'layer')), path: () => null };
  const { signal } = new AbortController();
  const options = { blobs, image, layers, signal, totalBytes: 0, onProgress: () => undefined };
  const manifest = await docker(run, image, ['save', id], (output) => exportImage(output, options));
  return (await blobs.put(encodeManifest(manifest))).hash;
}

/** A layer's hash is known only at its end, so each layer passes through `file`. */
function uploader(run: Run, image: string, file: string): Blobs['put'] {
  return async (source) => {
    const digest = createHash('sha256');
    await using spool = await open(file, 'w');
    for await (const bytes of source instanceof Uint8Array ? [source] : source) {
      digest.update(bytes);
      await spool.writeFile(bytes);
    }
    const [hash, { size }] = [digest.digest('hex') as Hash, await spool.stat()];
    const asked = { hash, hasContent: false, env: run.params['env'] };
    const { isStored } = await run.client.call('image/store', asked);
    if (!isStored) {
      if (!(source instanceof Uint8Array))
        run.terminal.note(
          `${image}: uploading layer ${hash.slice(0, 12)} (${(size / 2 ** 20).toFixed(1)} MiB)`,
        );
      const packed = createReadStream(file).compose(createGzip({ level: 1, chunkSize: 256 << 10 }));
      await sendStream(run, 'image/store', { hash, hasContent: true, isGzip: true }, packed);
    }
    return { hash, sizeBytes: size };
  };
}

/** Runs `docker image …`, and passes its output to `read`, which sees the end only if Docker has succeeded. */
async function docker<Result>(
  { terminal }: Run,
  image: string,
  args: readonly string[],
  read: (output: Readable) => Promise<Result>,
): Promise<Result> {
  const child = spawn('docker', ['image', ...args], { env: terminal.env });
  const output = child.stdout.pipe(new PassThrough(), { end: false });
  const fail = (why: string): unknown =>
    output.destroy(
      new ClusterError('CONFLICT', {
        reason: `cannot read image ${image} from the Docker on this machine: ${why}`,
        todo: 'check `docker image ls`',
      }),
    );
  Promise.all([once(child, 'close'), text(child.stderr)]).then(
    ([[code], message]) => (code === 0 ? output.end() : fail(message.trim())),
    (error: unknown) => fail(reasonOf(error)),
  );
  try {
    return await read(output);
  } finally {
    child.stdout.destroy();
    child.kill();
  }
}
