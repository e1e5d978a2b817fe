/**
 * Exchanges messages with the other guards, using this guard's identity and list of peers. The daemon creates the key
 * and certificate, and no connections are made until they exist.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { hex, unhex, type HostId } from '../../../crdt/ids.ts';
import { keyPairFromSeed, systemCrypto } from '../../base/crypto.ts';
import { reasonOf } from '../../base/errors.ts';
import type { Log } from '../../base/ports.ts';
import { isNotFound } from '../../store/durable.ts';
import { readLeaseCertificate, type LeaseCertificate } from '../../lease/wire/certificate.ts';
import type { GuardDesired } from '../../lease/guard-api.ts';
import { guardStateFiles } from '../../lease/guard-start.ts';
import { responseKinds, type Message } from '../../lease/wire/messages.ts';
import { channelOpener } from './secure-channel.ts';
import { Transport, type TransportOptions } from './transport.ts';

const identityRetryMs = 1_000;

interface Identity {
  readonly seed: Uint8Array;
  readonly certificate: LeaseCertificate;
}

export interface MeshOptions extends Pick<TransportOptions, 'log' | 'random' | 'nowMs' | 'onPeer'> {
  readonly stateDir: string;
  readonly listen: { readonly address: string; readonly port: number };
  readonly onMessage: (from: HostId, message: Message) => void;
}

export class Mesh {
  readonly #options: MeshOptions;
  #transport: Transport | null = null;
  #desired: GuardDesired | null = null;
  #retry: NodeJS.Timeout | null = null;
  #messagesIn = 0;
  #messagesOut = 0;
  /** The port that the guard listens on, or 0 until it is listening. */
  port = 0;

  constructor(options: MeshOptions) {
    this.#options = options;
  }

  /**
   * Starts listening, and rejects if the port is in use. If the key and certificate are missing, it retries in the
   * background.
   */
  async start(): Promise<void> {
    const { stateDir, log, listen, onMessage } = this.#options;
    const identity = readIdentity(stateDir, log);
    if (identity === null) {
      this.#retry = setTimeout(() => {
        this.start().catch((error: unknown) => {
          log.error('guard.listen-failed', { error: reasonOf(error) });
        });
      }, identityRetryMs);
      return;
    }
    const transport = new Transport({
      ...this.#options,
      open: channelOpener(identity.seed),
      certificate: identity.certificate,
      onMessages: (from, messages) => {
        this.#messagesIn += messages.length;
        for (const message of messages) onMessage(from, message);
      },
    });
    this.port = await transport.listen(listen.address, listen.port);
    this.#transport = transport;
    if (this.#desired !== null) this.setPeers(this.#desired);
  }

  setPeers(desired: GuardDesired): void {
    this.#desired = desired;
    if (this.#transport === null) return;
    this.#transport.timeoutFactor = desired.timeoutFactor ?? 1;
    this.#transport.setPeers(desired.peers.filter(({ host }) => host !== desired.self));
  }

  send(to: HostId, messages: readonly Message[]): void {
    this.#messagesOut += messages.length;
    const isAnswer = messages.every(({ kind }) => responseKinds.has(kind));
    this.#transport?.send(to, messages, { isAnswer });
  }

  isReachable(host: HostId): boolean {
    return this.#transport?.isReachable(host) === true;
  }

  counters(): Record<string, number> {
    return {
      ...this.#transport?.counters,
      messagesIn: this.#messagesIn,
      messagesOut: this.#messagesOut,
    };
  }

  close(): void {
    if (this.#retry !== null) clearTimeout(this.#retry);
    this.#transport?.close();
  }
}

/** Reads the guard's key and certificate, or returns null if they are missing or invalid. */
function readIdentity(stateDir: string, log: Log): Identity | null {
  try {
    const seed = unhex(readFileSync(join(stateDir, guardStateFiles.key), 'utf8').trim());
    const text = readFileSync(join(stateDir, guardStateFiles.certificate), 'utf8');
    const certificate = readLeaseCertificate(JSON.parse(text), systemCrypto);
    if (seed?.length !== 32 || certificate === null)
      throw new Error("the guard's key or certificate is corrupt");
    if (hex(keyPairFromSeed(seed).publicKey) !== certificate.leaseKey) {
      throw new Error("the guard's certificate does not match its key");
    }
    return { seed, certificate };
  } catch (error) {
    if (!isNotFound(error)) log.error('guard.identity', { error: reasonOf(error) });
    return null;
  }
}
