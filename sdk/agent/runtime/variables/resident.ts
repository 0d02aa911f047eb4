/**
 * Loads the code that exports or imports variables. The files of this folder that are imported here are part of every program. The
 * others are loaded for an upgrade: see src/compile/languages/variables/upgrade-code.ts.
 */
import { EXPORTING, IMPORTING } from "caxton:upgrade-code";
import { host } from "../host.ts";
import * as classes from "./classes.ts";
import * as contents from "./contents.ts";
import type * as exporting from "./export.ts";
import type * as importing from "./import.ts";
import * as initial from "./initial.ts";
import * as program from "./program.ts";
import * as uncarried from "./uncarried.ts";

function load(code: string): unknown {
  const files: readonly object[] = [contents, classes, initial, program, uncarried, { host }];
  const resident = (name: string): unknown =>
    Reflect.get(
      files.find((file) => name in file)!,
      name,
    );
  return (host.evaluate(code) as (argument: typeof resident) => unknown)(resident);
}

export const loadExporting = (): typeof exporting => load(EXPORTING) as typeof exporting;
export const loadImporting = (): typeof importing => load(IMPORTING) as typeof importing;
