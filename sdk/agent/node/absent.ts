import { otherWay } from "../../../src/base/bundling/other-ways.ts";

/**
 * Returns an object that stands for something of Node.js that agents don't have. All its functions and classes exist, and
 * throw when they are called. Many packages import such things for functions that an agent never calls, such as one that
 * reads a template from a file.
 */
export function absent(name: string, module = name): object {
  const refuse = (): never => {
    throw new Error(`${name} is part of Node.js, which agents don't run on: ${otherWay(module)}`);
  };
  return new Proxy(function () {}, {
    get: (target, key) =>
      // An object with a function `then` would be a promise.
      typeof key === "symbol" || key === "then" || key === "__esModule" || key in target
        ? (Reflect.get(target, key) as unknown)
        : absent(`${name}.${key}`, module),
    apply: refuse,
    construct: refuse,
  });
}
