/** `node:fs/promises` on the current machine's files. Only a sync takes time, so a process can die between two. */
import * as fs from './fs.ts';

export const { constants } = fs;

const syncMs = 1;

function promised<Args extends unknown[], T>(call: (...args: Args) => T) {
  return async (...args: Args): Promise<T> => call(...args);
}

export const access = promised(fs.accessSync);
export const appendFile = promised(fs.appendFileSync);
export const chmod = promised(fs.chmodSync);
export const chown = promised(fs.chownSync);
export const copyFile = promised(fs.copyFileSync);
export const link = promised(fs.linkSync);
export const lstat = promised(fs.lstatSync);
export const mkdir = promised(fs.mkdirSync);
export const mkdtemp = promised(fs.mkdtempSync);
export const readFile = promised(fs.readFileSync);
export const readdir = promised(fs.readdirSync);
export const readlink = promised(fs.readlinkSync);
export const realpath = promised(fs.realpathSync);
export const rename = promised(fs.renameSync);
export const rm = promised(fs.rmSync);
export const rmdir = promised(fs.rmdirSync);
export const stat = promised(fs.statSync);
export const statfs = promised(fs.statfsSync);
export const symlink = promised(fs.symlinkSync);
export const truncate = promised(fs.truncateSync);
export const unlink = promised(fs.unlinkSync);
export const utimes = promised(fs.utimesSync);
export const writeFile = promised(fs.writeFileSync);

export async function opendir(path: fs.Path): Promise<Iterable<unknown>> {
  return fs.readdirSync(path, { withFileTypes: true });
}

export async function open(path: fs.Path, flags?: string | number, mode?: number): Promise<object> {
  const fd = fs.openSync(path, flags, mode);
  const bound = <Args extends unknown[], T>(call: (fd: number, ...args: Args) => T) =>
    promised((...args: Args) => call(fd, ...args));
  const sync = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, syncMs));
  return {
    fd,
    sync,
    datasync: sync,
    close: bound(fs.closeSync),
    [Symbol.asyncDispose]: bound(fs.closeSync),
    chmod: bound(fs.chmodSync),
    chown: bound(fs.chownSync),
    stat: bound(fs.statSync),
    truncate: bound(fs.truncateSync),
    readFile: bound(fs.readFileSync),
    writeFile: bound(fs.writeFileSync),
    appendFile: bound(fs.appendFileSync),
    read: bound((own, buffer: Uint8Array, ...range: [number?, number?, number?]) => ({
      buffer,
      bytesRead: fs.readSync(own, buffer, ...range),
    })),
    write: bound((own, data: Uint8Array, ...range: [number?, number?, number?]) => ({
      bytesWritten: fs.writeSync(own, data, ...range),
    })),
  };
}

export async function mkdtempDisposable(prefix: string) {
  const path = await mkdtemp(prefix);
  return { path, [Symbol.asyncDispose]: () => rm(path, { recursive: true, force: true }) };
}
