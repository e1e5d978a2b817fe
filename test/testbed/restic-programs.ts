/** Releases of restic for tests that run it on this machine. */
import path from 'node:path';
import { cached } from './cached-files.ts';

/** Each function returns the directory that contains the program. */
export const resticReleases = {
  Debian: async (): Promise<string> => {
    const script =
      'mkdir "$1"; cd "$1"; apt-get update -qq; apt-get download -qq restic; dpkg-deb -x *.deb .';
    return path.join(await cached('restic-debian', script), 'usr/bin');
  },
  'conda-forge': async (): Promise<string> => {
    const script = 'micromamba create -q -y -p "$1" --override-channels -c conda-forge restic';
    return path.join(await cached('restic-conda', script), 'bin');
  },
};
