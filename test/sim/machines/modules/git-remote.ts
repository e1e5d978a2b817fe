/**
 * A repository with the files of `shop`. It has the commits that were pushed, or else a new one every 15 s. Each of
 * those changes one more service, and every fourth one is invalid.
 */
import { basename } from 'node:path';
import { parse, stringify } from 'yaml';
import { composePath, image } from '../../../explorer/projects.ts';
import { current } from '../kernel.ts';

export class Remote {
  learnedHostKey = '';
  lastCommit = { message: '', author: '' };

  async head(): Promise<string> {
    await current().sleep(200);
    const { commits, nowMs } = current().kernel;
    return String(commits.length > 0 ? commits.length : Math.floor(nowMs / 15_000))
      .padStart(8, '0')
      .padEnd(40, 'f');
  }

  async checkOut(directory: string, commit: string): Promise<string> {
    await current().sleep(1_000);
    const { files } = current().machine;
    this.lastCommit = { message: `Change ${commit.slice(0, 8)}`, author: 'Ada' };
    const pushed = current().kernel.commits[Number.parseInt(commit) - 1];
    for (const [path, text] of Object.entries(pushed ?? {}))
      files.put(`${directory}/tree/${basename(path)}`, text);
    if (pushed !== undefined) return commit;
    const file = parse(files.find(composePath({ name: 'shop' }))!.data.toString());
    file.services.app = { image, environment: { COMMIT: commit.slice(0, 8) } };
    files.makeDirectories(`${directory}/tree`);
    files.put(
      `${directory}/tree/compose.yaml`,
      Number.parseInt(commit) % 4 === 3 ? 'services: [' : stringify(file),
    );
    return commit;
  }
}
