/** Simulated machines have no UTS namespaces. The real module finds that out once, for all machines and runs. */
export async function uniqueHostname(): Promise<null> {
  return null;
}
