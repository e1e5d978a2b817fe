/** Notices when a service that uses a storage gets another image, which is the moment for a snapshot. */
import { join } from 'node:path';
import type { DesiredInstance } from '../../api.ts';
import { keepFile, readText } from '../../shared/kept-file.ts';
import { workDirectory } from '../files.ts';

/** Records the images of the services that mount part of `path`. True if one differs from the previous record. */
export async function haveImagesChanged(
  { path, realPath }: { readonly path: string; readonly realPath: string },
  instances: readonly DesiredInstance[],
): Promise<boolean> {
  const lines = instances
    .filter(({ mounts = [] }) => mounts.some(({ source }) => `${source}/`.startsWith(`${path}/`)))
    .map(({ service, image, clusterImage }) => `${service} ${clusterImage?.imageId ?? image}`)
    .toSorted();
  const file = join(workDirectory(realPath), 'images');
  const before = ((await readText(file)) ?? '').split('\n');
  if (lines.length > 0) await keepFile(file, lines.join('\n'), 0o600);
  const serviceOf = (line: string): string | undefined => line.split(' ')[0];
  return lines.some(
    (line) => !before.includes(line) && before.some((one) => serviceOf(one) === serviceOf(line)),
  );
}
