/** Lists the additional files that are uploaded with a Compose file. */
import x from 'icon:x';
import { size } from '../data/size.ts';
import { Icon } from '../parts/icon.tsx';
import { beside } from './new-file.ts';

const filesShown = 50;

export function ExtraFileList() {
  const files = beside.value;
  if (files.length === 0) return null;
  return (
    <div>
      <h2>Additional files</h2>
      <ul class="beside">
        {files.slice(0, filesShown).map(({ path, bytes }) => (
          <li key={path}>
            <code>{path}</code> <span class="muted">{size(bytes.length)}</span>
            <button
              type="button"
              class="plain"
              aria-label={`Remove ${path}`}
              onClick={() => (beside.value = files.filter((file) => file.path !== path))}
            >
              <Icon shapes={x} />
            </button>
          </li>
        ))}
      </ul>
      {files.length > filesShown && <p class="muted">{files.length - filesShown} more</p>}
    </div>
  );
}
