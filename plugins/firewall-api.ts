/** The part of a host's desired view that says who may come in. A leaf, like `api.ts`. */
export interface DesiredFirewall {}
