/** Text that the CLI and the web UI share. */
import type { RentingRole, ScaledService } from './answers.ts';

export const serviceColumns = [
  'Service',
  'Instances',
  'Range',
  'Wanted',
  'Load per instance',
  'Details',
];

export function serviceCells(row: ScaledService): string[] {
  const { service, instances, min, max, wanted, load, details } = row;
  return [service, String(instances), `${min}-${max}`, String(wanted), load, details];
}

export function describeProvider(role: RentingRole): string {
  const { machines, max, size, provider, price, manager } = role;
  if (manager === null) return `up to ${max} ${size} at ${provider}`;
  return `${machines.length} of at most ${max} ${size} at ${provider}${price && `, each ${price}`}, managed by ${manager}`;
}

export function roleNotes({ problem, advice }: RentingRole): readonly string[] {
  return [problem ? `${problem.text}; ${problem.todo}` : '', advice].filter(Boolean);
}
