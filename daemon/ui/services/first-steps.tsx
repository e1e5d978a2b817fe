/** The empty state of the service list, which explains how to add the first service. */
import plus from 'icon:plus';
import { Icon } from '../parts/icon.tsx';
import { at } from '../route.ts';

export function FirstSteps() {
  return (
    <section class="card first-steps">
      <h1>No services yet</h1>
      <p>
        A service is a container image that the cluster keeps running, with as many instances as you
        choose, on hosts that have a given role. If a host fails, its instances restart on other
        hosts.
      </p>
      <ul>
        <li>
          <h2>From an image</h2>
          <p>Enter an image name, a port and a role.</p>
          <a class="button main" href={at(['services', 'new'])}>
            <Icon shapes={plus} />
            Add service
          </a>
        </li>
        <li>
          <h2>From a Compose file</h2>
          <p>
            Upload or paste the file. A <code>docker run</code> command also works.
          </p>
          <a class="button" href={at(['services', 'new'], { by: 'file' })}>
            Add from a file
          </a>
        </li>
        <li>
          <h2>From the command line</h2>
          <p>On any host, run this in the directory of a Compose file:</p>
          <code>trellis apply --wait</code>
        </li>
      </ul>
    </section>
  );
}
