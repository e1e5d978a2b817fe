/**
 * An ordinary Compose project with WordPress and MariaDB. Each write uploads a file, which changes both of the
 * project's volumes.
 */
import { eventually } from '../await.ts';
import { importImage } from './debian-image.ts';
import { mariadbImage } from './mariadb-image.ts';
import type { SystemdCluster } from './systemd-cluster.ts';
import { wordpressImage } from './wordpress-image.ts';
import type { DatabaseProject } from './write-load.ts';

const compose = `
name: blog
services:
  db:
    image: mariadb:10.11
    restart: always
    environment:
      MARIADB_ROOT_PASSWORD: root
      MARIADB_DATABASE: wordpress
      MARIADB_USER: wordpress
      MARIADB_PASSWORD: wordpress
    volumes: ['db:/var/lib/mysql']
  wordpress:
    image: wordpress:6
    restart: always
    depends_on: [db]
    ports: ['8080:80']
    environment:
      WORDPRESS_DB_HOST: db
      WORDPRESS_DB_NAME: wordpress
      WORDPRESS_DB_USER: wordpress
      WORDPRESS_DB_PASSWORD: wordpress
      WORDPRESS_CONFIG_EXTRA: define('WP_HTTP_BLOCK_EXTERNAL', true); define('DISABLE_WP_CRON', true);
    volumes: ['html:/var/www/html']
volumes:
  db:
  html:
`;

const password = 'blog-password';
const asRoot = '--user=root --password=root';

function uploadCall(name: string): string {
  const file = { name, type: 'text/plain', bits: `This is ${name}.` };
  const members = Object.entries(file).map(
    ([key, value]) => `<member><name>${key}</name><value>${value}</value></member>`,
  );
  const params = ['1', 'admin', password, `<struct>${members.join('')}</struct>`].map(
    (value) => `<param><value>${value}</value></param>`,
  );
  return `<methodCall><methodName>wp.uploadFile</methodName><params>${params.join('')}</params></methodCall>`;
}

const numbersIn = (text: string): Set<number> =>
  new Set([...text.matchAll(/write-(\d+)\.txt/g)].map(([, number]) => Number(number)));

export class BlogProject implements DatabaseProject {
  readonly name = 'blog';
  readonly intervalMs = 200;
  readonly #cluster: SystemdCluster;
  readonly #address: () => string;

  /** `address` returns the address of the host whose published port new connections use. */
  constructor(cluster: SystemdCluster, address: () => string) {
    this.#cluster = cluster;
    this.#address = address;
  }

  async deploy(): Promise<void> {
    const host = this.#cluster.host(0);
    await importImage(host, mariadbImage, 'mariadb:10.11');
    await importImage(host, wordpressImage, 'wordpress:6');
    host.writeFile('/root/blog/compose.yaml', compose);
    // The long timeout covers copying the images to the other hosts.
    const apply = ['apply', '-f', '/root/blog/compose.yaml', '--wait', '--timeout', '10m'];
    await this.#cluster.json(0, apply, 15 * 60_000);
    const form = new URLSearchParams({
      weblog_title: 'Blog',
      user_name: 'admin',
      admin_password: password,
      admin_password2: password,
      admin_email: 'admin@blog.test',
    });
    const install = async (): Promise<boolean> => {
      const page = await this.#post('/wp-admin/install.php?step=2', form.toString(), 120);
      if (!page.includes('Success!')) throw new Error(page.slice(-1_000));
      return true;
    };
    await eventually(install, { withinMs: 180_000, everyMs: 500, what: 'WordPress is installed' });
  }

  async write(number: number): Promise<boolean> {
    const response = await this.#post('/xmlrpc.php', uploadCall(`write-${number}.txt`), 3);
    return /<name>attachment_id<\/name><value><string>[1-9]/.test(response);
  }

  /** Returns the uploads for which both the database row and the file content exist. */
  async stored(primary: number): Promise<ReadonlySet<number>> {
    const select = `mariadb ${asRoot} wordpress --execute 'SELECT post_title FROM wp_posts'`;
    const rows = await this.#exec(primary, 'db', select);
    const files = await this.#exec(
      primary,
      'wordpress',
      'grep -rh . /var/www/html/wp-content/uploads',
    );
    const withContent = numbersIn(files);
    return new Set([...numbersIn(rows)].filter((number) => withContent.has(number)));
  }

  async checkIntegrity(primary: number): Promise<void> {
    const report = await this.#exec(primary, 'db', `mariadb-check ${asRoot} --extended wordpress`);
    if (!/^(wordpress\.\w+ +OK\n)+$/.test(report)) throw new Error(`mariadb-check:\n${report}`);
  }

  #exec(index: number, service: string, command: string): Promise<string> {
    const id = `$(docker ps -q --filter label=trellis.service=blog-${service})`;
    return this.#cluster.host(index).mustExec(`docker exec ${id} ${command}`);
  }

  /** Resolves to the response body, or to curl's error message. */
  async #post(path: string, body: string, timeoutSeconds: number): Promise<string> {
    const limits = ['--connect-timeout', '1', '--max-time', String(timeoutSeconds)];
    const request = ['-H', 'Host: localhost', '-d', body, `http://${this.#address()}:8080${path}`];
    const curl = ['curl', '-sS', '--noproxy', '*', ...limits, ...request];
    const { stdout, stderr } = await this.#cluster.onLan(curl, { timeoutMs: 150_000 });
    return stdout + stderr;
  }
}
