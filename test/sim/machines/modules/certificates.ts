/** Issues certificates that contain only a subject, because TLS is not simulated. */
import {
  pemOf,
  type Certificate,
  type CertificateAuthority,
} from '../../../../daemon/trust/certificates.ts';

const keyPem = 'simulated key\n';

export async function createCertificateAuthority(options: {
  readonly clusterName: string;
}): Promise<CertificateAuthority> {
  return { keyPem, certificateDer: new TextEncoder().encode(`CN=${options.clusterName}`) };
}

export async function issueCertificate(options: {
  readonly authority: CertificateAuthority;
}): Promise<Certificate> {
  return { keyPem, certPem: pemOf(options.authority.certificateDer).repeat(2) };
}
