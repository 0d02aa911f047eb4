/** Compressed bytecode in Base64, which the node generates. */
declare module "caxton:upgrade-code" {
  export const EXPORTING: string;
  export const IMPORTING: string;
}
