/**
 * A helper process that writes to a file through mmap, as some databases do. The kernel updates the timestamp only on
 * the first write to a page.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createInterface, type Interface } from 'node:readline';

/** The system call numbers of mmap and read for each architecture. */
const calls: Readonly<Record<string, readonly [number, number]>> = {
  x64: [9, 0],
  arm64: [222, 63],
};

/** A Perl script that reads its input directly into a mapped page of the file. */
const program = `
  my $file = shift;
  # As numbers: a text would be passed as its address.
  my ($mmap, $read, $bytes) = map { $_ + 0 } @ARGV;
  open(my $handle, '+<', $file) or die "open: $!";
  my $page = syscall($mmap, 0, 4096, 3, 1, fileno($handle), 0);
  die "mmap: $!" if $page == -1;
  $| = 1;
  print "ready\\n";
  print "written\\n" while syscall($read, 0, $page, $bytes) > 0;
`;

export class MappedWriter {
  readonly #child: ChildProcess;
  readonly #lines: Interface;
  readonly #bytes: number;

  private constructor(child: ChildProcess, bytes: number) {
    this.#child = child;
    this.#bytes = bytes;
    this.#lines = createInterface({ input: child.stdout! });
  }

  /** Maps the file at `path`, which must be at least one page long. Each write overwrites its first `bytes` bytes. */
  static async open(path: string, bytes: number): Promise<MappedWriter> {
    const call = calls[process.arch];
    if (call === undefined) throw new Error(`unknown system call numbers for ${process.arch}`);
    const args = [path, ...call, bytes].map(String);
    const child = spawn('/usr/bin/perl', ['-e', program, ...args], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const writer = new MappedWriter(child, bytes);
    await once(writer.#lines, 'line');
    return writer;
  }

  /** Writes the text and resolves once it is in the mapped page. */
  async write(text: string): Promise<void> {
    if (Buffer.byteLength(text) !== this.#bytes) throw new Error('the text has the wrong length');
    const written = once(this.#lines, 'line');
    this.#child.stdin!.write(text);
    await written;
  }

  /** Lets the process exit normally, which unmaps the file. */
  async end(): Promise<void> {
    if (this.#child.exitCode !== null) return;
    const ended = once(this.#child, 'exit');
    this.#child.stdin!.end();
    await ended;
  }
}
