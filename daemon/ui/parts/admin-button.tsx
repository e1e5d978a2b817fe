import { missingPermission } from '../data/permissions.ts';

export function AdminButton({
  label,
  onClick,
}: {
  readonly label: string;
  readonly onClick: () => void;
}) {
  const missing = missingPermission('admin');
  return (
    <button type="button" disabled={missing !== undefined} title={missing} onClick={onClick}>
      {label}
    </button>
  );
}
