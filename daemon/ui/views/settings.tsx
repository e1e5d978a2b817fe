/** Lists the pages that are not in the navigation. */
import { settingsGroups } from '../plugin-page.ts';
import { allowedPages } from '../frame/pages.ts';
import { PageHead, Card } from '../parts/page.tsx';
import { at } from '../route.ts';

export default function Settings() {
  const groups = Map.groupBy(allowedPages(), ({ group }) => group);
  return (
    <>
      <PageHead title="Settings" />
      <div class="settings">
        {settingsGroups
          .filter((group) => groups.has(group))
          .map((group) => (
            <Card key={group} title={group}>
              <ul>
                {groups.get(group)?.map(({ path, title, about }) => (
                  <li key={path}>
                    <a href={at([path])}>{title}</a>
                    <p class="muted">{about}</p>
                  </li>
                ))}
              </ul>
            </Card>
          ))}
      </div>
    </>
  );
}
