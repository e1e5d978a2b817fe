/** Shell scripts that change one byte as a failing disk would: the file keeps its size and modification time. */

export function changeByteInPlace(file: string): string {
  return `at=$(stat -c %y '${file}') && printf X | dd of='${file}' conv=notrunc status=none && touch -d "$at" '${file}'`;
}

/** Changes the first byte of `text` in the image file of a pool, behind the back of btrfs. */
export function changeByteInImage(pool: string, text: string): string {
  return `cd '${pool}' && sync -f mnt &&
    offsets=$(tr '\\0' '\\n' <pool.img | LC_ALL=C grep -obaF '${text}' | cut -d: -f1) && [ -n "$offsets" ] &&
    for at in $offsets; do printf X | dd of=pool.img bs=1 seek=$at conv=notrunc,fsync status=none; done`;
}
