/** Returns a well-formed Ed25519 public key without a comment. Nobody has its private key. */
export function sampleKey(number: number): string {
  const head = Buffer.from('AAAAC3NzaC1lZDI1NTE5AAAAIA==', 'base64');
  return `ssh-ed25519 ${Buffer.concat([head, Buffer.alloc(32, number)]).toString('base64')}`;
}
