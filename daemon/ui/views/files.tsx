/** The view of files. */
export default function Files() {
  return null;
}
