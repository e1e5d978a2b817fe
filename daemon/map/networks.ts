/** Groups IP addresses into conventional subnets: /24 for IPv4 and /64 for IPv6. */

/** Returns the subnet of an IP address, or null if the address is invalid. */
export function networkOf(address: string): string | null {
  const four = /^(\d{1,3}\.\d{1,3}\.\d{1,3})\.\d{1,3}$/.exec(address);
  if (four !== null) return address.split('.').every(isByte) ? `${four[1]}.0/24` : null;
  const groups = groupsOf(address.toLowerCase());
  if (groups === null) return null;
  const first = groups.slice(0, 4).map((group) => group.replace(/^0+(?=.)/, ''));
  while (first.at(-1) === '0') first.pop();
  return `${first.join(':')}::/64`;
}

function isByte(text: string): boolean {
  return Number(text) <= 255;
}

/** Expands an IPv6 address into its eight groups, or returns null if it is invalid. */
function groupsOf(address: string): readonly string[] | null {
  const halves = address.split('::').map((half) => (half === '' ? [] : half.split(':')));
  const [head = [], tail] = halves;
  if (halves.length > 2 || !halves.flat().every((group) => /^[0-9a-f]{1,4}$/.test(group)))
    return null;
  const missing = 8 - head.length - (tail?.length ?? 0);
  if (tail === undefined ? missing !== 0 : missing < 1) return null;
  return [...head, ...Array<string>(missing).fill('0'), ...(tail ?? [])];
}
