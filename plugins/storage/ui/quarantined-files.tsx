/** A dialog that browses quarantined data and downloads files from it. */
import { useState } from 'preact/hooks';
import { call, fromBase64, save, useAnswer, type Params } from '../../../daemon/sdk/ui-data.ts';
import { Button, Dialog } from '../../../daemon/sdk/ui-actions.ts';
import { Clock, ListTable, Problem } from '../../../daemon/sdk/ui-parts.ts';
import type { FileEntry } from '../operations/storage-answers.ts';
import { size } from '../../../daemon/ui/parts/format.ts';

const columns = ['Name', 'Size', 'Modified', 'Actions'];
/** The browser keeps a download in memory until it is complete. */
const downloadBytesMax = 256 << 20;

interface Props {
  readonly of: { readonly name: string; readonly aside: string; readonly host: string };
  readonly onClose: () => void;
}

export function QuarantinedFiles({ of, onClose }: Props) {
  const [directories, setDirectories] = useState<readonly string[]>([]);
  const [failure, setFailure] = useState<string | null>(null);
  const path = ['.', ...directories].join('/');
  const { answer, problem } = useAnswer('storage/files', { ...of, path });
  const download = (file: string): void => {
    setFailure(null);
    readFile({ ...of, path: `${path}/${file}` }).then(
      (content) => save(file, content),
      (error: Error) => setFailure(error.message),
    );
  };
  const open = (directory: string): void => setDirectories([...directories, directory]);
  return (
    <Dialog title={`Files in ${of.aside} on ${of.host}`} isWide onClose={onClose}>
      <div class="over-list">
        <code>{path}</code>
        <Button
          disabled={directories.length === 0}
          onClick={() => setDirectories(directories.slice(0, -1))}
        >
          Parent directory
        </Button>
      </div>
      <Problem text={failure ?? problem.value} />
      <ListTable label="Quarantined files" columns={columns} rows={answer.value?.entries} by="name">
        {(entry) => [
          entry.target === undefined ? entry.name : `${entry.name} → ${entry.target}`,
          entry.type === 'file' && size(entry.bytes),
          <Clock of={entry.modifiedAt} />,
          <EntryButton entry={entry} onOpen={open} onDownload={download} />,
        ]}
      </ListTable>
      <p class="muted">
        {answer.value?.isCut === true && 'The directory has more entries than are listed. '}
        To copy a directory or a large file, run <code>trellis storage cp</code>.
      </p>
    </Dialog>
  );
}

interface EntryButtonProps {
  readonly entry: FileEntry;
  readonly onOpen: (name: string) => void;
  readonly onDownload: (name: string) => void;
}

function EntryButton({ entry: { name, type, bytes }, onOpen, onDownload }: EntryButtonProps) {
  if (type === 'directory')
    return (
      <Button aria-label={`Open ${name}`} onClick={() => onOpen(name)}>
        Open
      </Button>
    );
  if (type !== 'file' || bytes > downloadBytesMax) return null;
  return (
    <Button aria-label={`Download ${name}`} onClick={() => onDownload(name)}>
      Download
    </Button>
  );
}

async function readFile(params: Params<'storage/cat'>): Promise<Blob> {
  const parts: Uint8Array<ArrayBuffer>[] = [];
  await call('storage/cat', params, { onData: ({ bytes }) => void parts.push(fromBase64(bytes)) });
  return new Blob(parts);
}
