/** Shows a Compose project's data, whether it survives the loss of a host, and its differences from Docker Compose. */
import { firstOf } from '../../../crdt/listed.ts';
import {
  describeDifference,
  describeHandling,
  describeSurvival,
  type ProjectReport,
} from '../../compose/project-report.ts';
import { Warning, MessageText, Paragraph } from '../parts/messages.tsx';
import { ListTable } from '../parts/data-table.tsx';

const columns = ['Mount', 'Data', 'Services'];

export function ProjectReportPart({ report }: { readonly report: ProjectReport }) {
  return (
    <>
      <ListTable label="Data" columns={columns} rows={report.data} by={['handling', 'mount']}>
        {(row) => [<b>{row.mount}</b>, describeHandling(row), firstOf(row.services)]}
      </ListTable>
      <Paragraph text={describeSurvival(report)} />
      {report.survival.obstacles.map(({ message, remedy }) => (
        <Warning key={message}>
          <MessageText text={`${message} ${remedy}`} />
        </Warning>
      ))}
      {report.differences.length > 0 && <p>Differences from Docker Compose:</p>}
      {report.differences.map((difference) => (
        <Warning key={difference.message} word="Note">
          <MessageText text={describeDifference(difference)} />
        </Warning>
      ))}
    </>
  );
}
