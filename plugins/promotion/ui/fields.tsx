/** A table of fields with their old and new values. */
import type { ChangeDetails, FieldRow } from '../answers.ts';
import { formatValue, isObjectRow } from '../format.ts';
import { ListTable } from '../../../daemon/sdk/ui-parts.ts';

const columns = ['Field', 'Old value', 'New value'];

function cellsOf(row: FieldRow): readonly string[] {
  if (isObjectRow(row)) return [row.path, '', row.to === null ? '(removed)' : '(created)'];
  return [row.path, formatValue(row.from), formatValue(row.to)];
}

export function FieldTable({ fields, fieldCount }: Pick<ChangeDetails, 'fields' | 'fieldCount'>) {
  if (fieldCount === 0) return null;
  return (
    <>
      <ListTable label="Fields" columns={columns} class="fields" rows={fields} by="path">
        {cellsOf}
      </ListTable>
      {fieldCount > fields.length && <p class="muted">And {fieldCount - fields.length} more</p>}
    </>
  );
}
