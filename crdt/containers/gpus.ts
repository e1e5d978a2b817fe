/** Device files that indicate a GPU that engines can pass to containers. A host needs only one of them. */
export const gpuDevices: readonly string[] = ['/dev/nvidiactl', '/dev/dxg', '/dev/kfd'];

/** Whether a host has no GPU, given the paths that it reported missing when it was asked for `gpuDevices`. */
export function lacksGpu(missing: readonly string[]): boolean {
  return gpuDevices.every((path) => missing.includes(path));
}
