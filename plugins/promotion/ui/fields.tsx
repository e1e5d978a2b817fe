/** A table of fields with their old and new values. */
import type { ChangeDetails, FieldRow } from '../answers.ts';
import { formatValue, isObjectRow } from '../format.ts';
import { Table } from '../../../daemon/sdk/ui-parts.ts';

function cellsOf(row: FieldRow) {
  const change = row.to === null ? '(removed)' : '(created)';
  const [from, to] = isObjectRow(row) ? ['', change] : [formatValue(row.from), formatValue(row.to)];
  return { Field: row.path, 'Old value': from, 'New value': to };
}

export function FieldTable({ fields, fieldCount }: Pick<ChangeDetails, 'fields' | 'fieldCount'>) {
  return (
    <Table label="Fields" class="fields" rows={fields} total={fieldCount} by="path">
      {cellsOf}
    </Table>
  );
}
