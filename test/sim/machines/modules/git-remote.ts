/** A repository with the file of `shop`. Each commit changes one more service, and every fourth one is invalid. */
import { parse, stringify } from 'yaml';
import { composePath, image } from '../../../explorer/projects.ts';
import { current } from '../kernel.ts';

export class Remote {
  learnedHostKey = '';
  lastCommit = { message: '', author: '' };

  async head(): Promise<string> {
    await current().sleep(200);
    return String(Math.floor(current().kernel.nowMs / 15_000))
      .padStart(8, '0')
      .padEnd(40, 'f');
  }

  async checkOut(directory: string, commit: string): Promise<string> {
    await current().sleep(1_000);
    const { files } = current().machine;
    const file = parse(files.find(composePath({ name: 'shop' }))!.data.toString());
    file.services.app = { image, environment: { COMMIT: commit.slice(0, 8) } };
    files.makeDirectories(`${directory}/tree`);
    files.put(
      `${directory}/tree/compose.yaml`,
      Number.parseInt(commit) % 4 === 3 ? 'services: [' : stringify(file),
    );
    this.lastCommit = { message: `Change ${commit.slice(0, 8)}`, author: 'Ada' };
    return commit;
  }
}
