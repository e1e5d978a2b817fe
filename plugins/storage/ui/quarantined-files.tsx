/** A dialog that browses quarantined data and downloads files from it. */
import { useState } from 'preact/hooks';
import type { FileEntry } from '../operations/storage-answers.ts';
import { size } from '../../../daemon/ui/parts/format.ts';
import { callApi } from '../../../daemon/ui/data/api.ts';
import { fromBase64, save } from '../../../daemon/ui/data/bytes.ts';
import { useAnswer, useRequest } from '../../../daemon/ui/data/requests.ts';
import type { Params } from '../../../daemon/ui/client/api.ts';
import { Button } from '../../../daemon/ui/parts/buttons.tsx';
import { Dialog } from '../../../daemon/ui/parts/dialog.tsx';
import { Clock } from '../../../daemon/ui/parts/age.tsx';
import { Problem } from '../../../daemon/ui/parts/status.tsx';
import { Table } from '../../../daemon/ui/parts/page.tsx';

/** The browser keeps a download in memory until it is complete. */
const downloadBytesMax = 256 << 20;

interface Props {
  readonly of: { readonly name: string; readonly aside: string; readonly host: string };
}

export function QuarantinedFiles({ of }: Props) {
  const [directories, setDirectories] = useState<readonly string[]>([]);
  const request = useRequest();
  const path = ['.', ...directories].join('/');
  const { answer, problem } = useAnswer('storage/files', { ...of, path });
  const download = (file: string): Promise<void> =>
    request.attempt(async () => save(file, await readFile({ ...of, path: `${path}/${file}` })));
  const buttonFor = ({ name, type, bytes }: FileEntry) => {
    const isFile = type === 'file' && bytes <= downloadBytesMax;
    if (!isFile && type !== 'directory') return null;
    const word = isFile ? 'Download' : 'Open';
    const act = (): void => (isFile ? void download(name) : setDirectories([...directories, name]));
    return (
      <Button aria-label={`${word} ${name}`} onClick={act}>
        {word}
      </Button>
    );
  };
  return (
    <Dialog title={`Files in ${of.aside} on ${of.host}`} isWide>
      <div class="over-list">
        <code>{path}</code>
        <Button
          disabled={directories.length === 0}
          onClick={() => setDirectories(directories.slice(0, -1))}
        >
          Parent directory
        </Button>
      </div>
      <Problem text={request.problem.value ?? problem.value} />
      <Table label="Quarantined files" rows={answer.value?.entries} by="name">
        {(entry) => ({
          Name: entry.target === undefined ? entry.name : `${entry.name} → ${entry.target}`,
          Size: entry.type === 'file' && size(entry.bytes),
          Modified: <Clock of={entry.modifiedAt} />,
          Actions: buttonFor(entry),
        })}
      </Table>
      <p class="muted">
        {answer.value?.isCut === true && 'The directory has more entries than are listed. '}
        To copy a directory or a large file, run <code>trellis storage cp</code>.
      </p>
    </Dialog>
  );
}

async function readFile(params: Params<'storage/cat'>): Promise<Blob> {
  const parts: Uint8Array<ArrayBuffer>[] = [];
  await callApi('storage/cat', params, {
    onData: ({ bytes }) => void parts.push(fromBase64(bytes)),
  });
  return new Blob(parts);
}
