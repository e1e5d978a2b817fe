/** The daemon's state directory and journal. */
export { formatEvent } from '../base/journal.ts';
export { rootVolumeFile } from '../base/paths.ts';
export {
  diskError,
  readIfExists,
  syncDirectory,
  withFile,
  writeFileDurablySync,
} from '../store/durable.ts';
export { formatHardware, readHardware } from '../store/hardware.ts';
export { readHostSeed } from '../store/identity.ts';
export { LatestFile } from '../store/latest-file.ts';
export { needsQuarantine, readMachine, updateMachine } from '../store/machine-file.ts';
export { writeSecretFile } from '../trust/secret-file.ts';
