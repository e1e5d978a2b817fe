/** A text editor for a file, with highlighting and a list of errors. */
import { lazy } from '../parts/lazy.tsx';

export const FileText = lazy(() => import('./code-editor.tsx'));
