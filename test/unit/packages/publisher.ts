/** Writes and signs packages with the real `ssh-keygen`. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

export class Publisher {
  readonly dir = mkdtempSync(`${tmpdir()}/trellis-publisher-`);

  keygen(...args: string[]): void {
    execFileSync('ssh-keygen', ['-q', ...args], {
      cwd: this.dir,
      env: { PATH: process.env['PATH'] },
    });
  }

  /** Creates a key, and returns its public half. */
  key(name: string): string {
    this.keygen('-t', 'ed25519', '-N', '', '-C', '', '-f', name);
    return readFileSync(`${this.dir}/${name}.pub`, 'utf8').trim();
  }

  /** Returns the path of the file, which is signed if there is a key. */
  write(name: string, text: string | Buffer, key?: string, namespace = 'trellis'): string {
    const file = `${this.dir}/${name}`;
    writeFileSync(file, text);
    rmSync(`${file}.sig`, { force: true });
    if (key !== undefined) this.keygen('-Y', 'sign', '-n', namespace, '-f', key, file);
    return file;
  }

  remove(): void {
    rmSync(this.dir, { recursive: true });
  }
}
