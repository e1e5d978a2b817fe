/** Shell scripts that change one byte as a failing disk would: the file keeps its size and modification time. */

export function changeByteInPlace(file: string): string {
  return `at=$(stat -c %y '${file}') && printf X | dd of='${file}' conv=notrunc status=none && touch -d "$at" '${file}'`;
}

/** Changes the first byte of `text` in the image file of the file system that is mounted at `point`. */
export function changeByteInImage(image: string, point: string, text: string): string {
  return `sync -f '${point}' &&
    at=$(tr '\\0' '\\n' <'${image}' | LC_ALL=C grep -m1 -obaF '${text}' | cut -d: -f1) && [ -n "$at" ] &&
    printf X | dd of='${image}' bs=1 seek=$at conv=notrunc,fsync status=none`;
}

export function changeByteInPool(pool: string, text: string): string {
  return changeByteInImage(`${pool}/pool.img`, `${pool}/mnt`, text);
}
