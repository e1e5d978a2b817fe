/** The view of firewall. */
export default function Firewall() {
  return null;
}
