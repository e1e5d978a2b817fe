/** Type declarations for the non-code imports that esbuild resolves. See `bootstrap/web-ui/page-build.ts`. */
declare module 'icon:*' {
  /** The inner elements of a 24×24 SVG icon. */
  const shapes: string;
  export default shapes;
}
declare module 'file:*' {
  const address: string;
  export default address;
}
declare module '*.svg' {
  const address: string;
  export default address;
}
declare module '*.css';
