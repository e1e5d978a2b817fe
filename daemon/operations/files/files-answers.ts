/** Shapes of the answers about values and files. A contract: add fields, never change or drop one. */
import type { EditAnswer } from '../edit-answers.ts';

export interface ValueRow {
  readonly name: string;
  /** Null: it is not set, and has no default. */
  readonly value: string | null;
  /** `missing`: it is required. `unset`: it is optional. */
  readonly from: 'environment' | 'default' | 'missing' | 'unset';
  readonly default: string | null;
  readonly description: string;
  /** The edit that wrote the value. Null: there is no value, or this host knows the edit no more. */
  readonly setBy: { readonly operator: string; readonly at: string; readonly edit: string } | null;
  /** Services, and files on hosts as 'file NAME'. */
  readonly usedBy: readonly string[];
  /** The file that declares it. */
  readonly source: string;
}

export interface FileText {
  readonly kind: 'template' | 'content';
  /** Null: it is large, or no text, and travels as a blob. */
  readonly text: string | null;
  readonly blob: string | null;
}

export interface FileRow {
  readonly name: string;
  /** Of its own text; null: it has only variants. */
  readonly kind: FileText['kind'] | null;
  readonly variants: number;
  readonly onChange: 'restart' | 'reload' | 'none';
  readonly drift: 'restore' | 'keep';
  readonly mode: string;
  readonly owner: string;
  readonly mounts: readonly { readonly service: string; readonly mount: string }[];
  /** Null: it is only in containers. */
  readonly onHosts: { readonly path: string; readonly role: string } | null;
  readonly source: string;
}

export interface FileDetails extends FileRow {
  /** In the order in which they are tried; `when` is null for the file's own text. */
  readonly texts: readonly (FileText & {
    readonly when: Readonly<Record<string, string>> | null;
  })[];
  /** As the host that was named gets it. Absent: none was named. */
  readonly filled?: Omit<FileText, 'kind'> & { readonly host: string };
}

export interface FilesAnswers {
  'config/get': ValueRow;
  'config/ls': readonly ValueRow[];
  'config/set': EditAnswer;
  'config/unset': EditAnswer;
  'file/ls': readonly FileRow[];
  'file/rm': EditAnswer;
  'file/set': EditAnswer;
  'file/show': FileDetails;
}
