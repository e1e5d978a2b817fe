/**
 * Serves the web UI of a simulated cluster for manual testing: `node test/page/serve.ts small|changing|large`. It
 * prints a one-time login link and the passphrase. Press Ctrl+C to stop it.
 */
import { passphrase } from './create-cluster.ts';
import { scenes } from './scenes.ts';

const [name = 'small'] = process.argv.slice(2);
const make = Object.hasOwn(scenes, name) ? scenes[name as keyof typeof scenes] : null;
if (make === null) {
  console.error(`unknown scenario ${name}; use one of ${Object.keys(scenes).join(', ')}`);
  process.exit(2);
}
console.log(`creating the ${name} cluster…`);
const world = await make();
await world.open();
console.log(`${await world.link()}\noperator anna, passphrase ${passphrase}`);
