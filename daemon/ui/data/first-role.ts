/** The default role. If no roles exist, it is created and assigned to every host, including hosts that join later. */
export const firstRole = 'main';
