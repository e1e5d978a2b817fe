/** Provides what a joining host needs: the join command, the script that it downloads, and the release bundle. */
import { join } from 'node:path';
import { BundleSource } from '../../bootstrap/install/bundle-source.ts';
import {
  pinnedScript,
  renderInvitation,
  renderJoinScript,
} from '../../bootstrap/install/join-script.ts';
import type { Pins } from '../../bootstrap/install/join-script.ts';
import { hex } from '../../crdt/ids.ts';
import { systemCrypto } from '../base/crypto.ts';
import { refuse } from '../base/errors.ts';
import type { ClusterAccess } from '../operations/cluster/lifecycle.ts';
import type { Log } from '../base/ports.ts';
import { provenKeyOf } from '../trust/codes.ts';
import type { InvitationForm } from '../trust/invites.ts';

interface JoinFilesOptions {
  readonly stateDir: string;
  readonly log: Log;
  cluster(): ClusterAccess | null;
}

export class JoinFiles {
  readonly #options: JoinFilesOptions;
  readonly #bundle: BundleSource;

  constructor(options: JoinFilesOptions) {
    this.#options = options;
    this.#bundle = new BundleSource(join(options.stateDir, 'bundle'));
  }

  /**
   * Renders the join command. Also starts building the release bundle, which takes a few seconds and will be requested
   * soon.
   */
  async invitation(
    target: Parameters<typeof renderInvitation>[0],
    form: InvitationForm,
  ): Promise<string> {
    const warn = (error: unknown): null => {
      this.#options.log.warn('bundle.not-made', { error: String(error) });
      return null;
    };
    this.#bundle.bundle().catch(warn);
    const bundle = await this.#bundle.known().catch(warn);
    const codeKey = provenKeyOf(target.code);
    const pins: Pins = {
      // The generic join script is identical on every member that runs this release, so its download can be verified.
      script: hex(systemCrypto.sha256(Buffer.from(pinnedScript()))),
      ...(codeKey === null ? {} : { codeKey }),
      ...(bundle === null ? {} : { bundle }),
    };
    return renderInvitation({ ...target, pins }, form);
  }

  /** Returns the join script for this cluster, or null if this host is not a member. */
  script(): string | null {
    const cluster = this.#options.cluster();
    if (cluster === null) return null;
    return renderJoinScript({
      caPem: cluster.caPem,
      clusterName: cluster.node.clusterName,
      peers: cluster.apiPeers(),
    });
  }

  file(path: string): Promise<string | null> {
    return this.#bundle.file(path).catch((error: unknown) => {
      this.#options.log.warn('bundle.not-made', { path, error: String(error) });
      refuse(`this host cannot provide ${path}`, "look for bundle.not-made in its daemon's log");
    });
  }
}
