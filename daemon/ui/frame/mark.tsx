/** The mark of Trellis, which the tab's icon also shows. */
export function Mark() {
  return (
    <svg class="logo" viewBox="0 0 32 32" aria-hidden="true">
      <rect width="32" height="32" rx="8" />
      <path d="M8 9h16M8 16h16M8 23h16M12 6v20M20 6v20" />
    </svg>
  );
}
