/** An upgrade leaves the caches of more packages for models. Each takes many seconds to build. */
import { beforeAll, test } from "vitest";
import { expectToTakeEdit, installPackages } from "./package-agents.ts";
import { LARGE_WITH_CACHES } from "./programs-with-caches.ts";

beforeAll(installPackages);

test.each(Object.entries(LARGE_WITH_CACHES))("an agent with %s takes an edit", expectToTakeEdit);
