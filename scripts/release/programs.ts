/** Provides the compiled programs and libraries of other projects that a release contains. */
import {
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { type Component, licensesIn, npmComponent } from "./components.ts";
import { folderOfPackage, locked } from "./npm-packages.ts";
import { CACHE, type Platform, REPOSITORY } from "./release.ts";
import { run } from "./run.ts";

export interface Program {
  /** Path in the release folder. */
  readonly path: string;
  readonly file: string;
  readonly components: readonly Component[];
}

export function programsFor(platform: Platform): Program[] {
  const [os, cpu] = platform.split("-") as [string, string];
  // Go and Debian have the same name for it.
  const architecture = cpu === "x64" ? "amd64" : cpu;
  return [
    node(platform),
    esbuild(platform),
    natsServer(os, architecture),
    python(),
    ...(os === "linux" ? [libatomic(architecture)] : []),
  ];
}

function node(platform: Platform): Program {
  const found = locked(platform === "darwin-arm64" ? `node-bin-${platform}` : `node-${platform}`);
  const folder = folderOfPackage(found);
  const { version } = found;
  const texts = licensesIn(folder);
  const component = {
    name: "node",
    version,
    license: "MIT",
    purl: `pkg:generic/node@${version}`,
    texts,
  };
  return { path: "libexec/node", file: join(folder, "bin/node"), components: [component] };
}

function esbuild(platform: Platform): Program {
  const found = locked(`@esbuild/${platform}`);
  const texts = licensesIn(folderOfPackage(locked("esbuild")));
  return {
    path: `${found.path}/bin/esbuild`,
    file: join(folderOfPackage(found), "bin/esbuild"),
    components: [{ ...npmComponent(found), texts }],
  };
}

/** Builds a static program, because the packages of distributions need a newer glibc than Node.js does. */
function natsServer(os: string, architecture: string): Program {
  const script = readFileSync(join(REPOSITORY, "scripts/nats-server.sh"), "utf8");
  const module = /^go_module=(\S+)/m.exec(script)![1]!;
  const [modules, goRoot] = run(["go", "env", "GOMODCACHE", "GOROOT"]).split("\n") as [
    string,
    string,
  ];
  const folder = cached(`nats-server-${module.split("@")[1]!}-${os}-${architecture}`, (work) => {
    // `go install` refuses GOBIN for another platform, and writes below GOPATH.
    const env = {
      GOOS: os,
      GOARCH: architecture,
      CGO_ENABLED: "0",
      GOPATH: work,
      GOMODCACHE: modules,
      GOBIN: "",
    };
    run(["go", "install", "-trimpath", "-ldflags=-s -w", module], { cwd: work, env });
    const file = join(work, "nats-server");
    renameSync(globSync(join(work, "bin/**/nats-server"))[0]!, file);
    const built = run(["go", "version", "-m", file]);
    const goVersion = /: go(\S+)/.exec(built)![1]!;
    const components: Component[] = [
      ...[...built.matchAll(/^\t(?:mod|dep)\t(\S+)\t(\S+)/gm)].map(([, name, version]) => ({
        name: name!,
        version: version!,
        purl: `pkg:golang/${name!}@${version!}`,
        texts: licensesIn(join(modules, `${name!}@${version!}`)),
      })),
      {
        name: "stdlib",
        version: goVersion,
        purl: `pkg:golang/stdlib@${goVersion}`,
        texts: licensesIn(goRoot),
      },
    ];
    writeFileSync(join(work, "components.json"), JSON.stringify(components));
  });
  const components = JSON.parse(
    readFileSync(join(folder, "components.json"), "utf8"),
  ) as Component[];
  return { path: "libexec/nats-server", file: join(folder, "nats-server"), components };
}

function python(): Program {
  const folder = join(REPOSITORY, ".cache/python");
  run(["sh", "scripts/cached-python.sh"]);
  const notices = readFileSync(join(folder, "notices.txt"), "utf8")
    .split(/^==== (?=[a-z])/m)
    .slice(1);
  const components = notices.map((notice) => {
    const [name, version, ...license] = notice.split("\n", 1)[0]!.split(" ") as [
      string,
      string,
      ...string[],
    ];
    return {
      name,
      version,
      license: license.join(" "),
      purl: `pkg:generic/${name}@${encodeURIComponent(version)}`,
      texts: [notice],
    };
  });
  return { path: "libexec/python.wasm", file: join(folder, "python.wasm"), components };
}

function libatomic(architecture: string): Program {
  const folder = cached(`libatomic-${architecture}`, (work) => {
    const unpack = ["sh", "scripts/release/debian-files.sh", architecture, work] as const;
    const version = run([...unpack, "libatomic1"])
      .trim()
      .split(" ")[1]!;
    writeFileSync(join(work, "version"), version);
    // The folder with the copyright is a link into the compiler's base package.
    run([...unpack, `gcc-${version.split(".")[0]!}-base`]);
  });
  const version = readFileSync(join(folder, "version"), "utf8");
  const files = [
    join(folder, "usr/share/doc/libatomic1/copyright"),
    "/usr/share/common-licenses/GPL-3",
  ];
  const component = {
    name: "libatomic1",
    version,
    license: "GPL-3.0-or-later WITH GCC-exception-3.1",
    purl: `pkg:deb/debian/libatomic1@${encodeURIComponent(version)}?arch=${architecture}`,
    texts: files.map((file) => readFileSync(file, "utf8")),
  };
  const file = globSync(join(folder, "usr/lib/*/libatomic.so.1"))[0]!;
  return { path: "libexec/lib/libatomic.so.1", file, components: [component] };
}

/** Returns a folder of the cache. If it is missing, `fill` makes its content, and it appears only when that has succeeded. */
function cached(name: string, fill: (work: string) => void): string {
  const folder = join(CACHE, name);
  if (existsSync(folder)) return folder;
  console.error(`release: making ${name}`);
  const work = `${folder}.${process.pid}`;
  mkdirSync(work, { recursive: true });
  try {
    fill(work);
    renameSync(work, folder);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
  return folder;
}
