/** The empty state of the service list, which explains how to add the first service. */
import plus from 'icon:plus';
import { Icon } from '../parts/icon.tsx';
import { at } from '../route.ts';

export function FirstSteps() {
  return (
    <section class="card first-steps">
      <h1>No services yet</h1>
      <p>
        A service is a container image that the cluster keeps running: as many instances as you say,
        on the hosts of one role. When a host dies, its work goes on elsewhere.
      </p>
      <ul>
        <li>
          <h2>Name an image</h2>
          <p>Its name, its port and a role are enough.</p>
          <a class="button main" href={at(['services', 'new'])}>
            <Icon shapes={plus} />
            Add service
          </a>
        </li>
        <li>
          <h2>Bring a Compose file</h2>
          <p>
            Drop it, or paste it. A <code>docker run</code> line will do as well.
          </p>
          <a class="button" href={at(['services', 'new'], { by: 'file' })}>
            Add from a file
          </a>
        </li>
        <li>
          <h2>On the command line</h2>
          <p>In the directory of a Compose file, on any host:</p>
          <code>trellis apply --wait</code>
        </li>
      </ul>
    </section>
  );
}
