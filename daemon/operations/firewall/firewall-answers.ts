/** Shapes of the answers about firewall. */
export interface FirewallAnswers {}
