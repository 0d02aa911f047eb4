# Functions that download packages of the distribution without root rights, and install nothing. For scripts that set
# `work` to a folder of their own.

# Writes the machine's package sources to $work/sources, with the given release instead of the machine's own. The second
# argument is deb or deb-src.
sources_for() {
  codename=$(. /etc/os-release && echo "${VERSION_CODENAME:-}")
  rm -rf "$work/sources" "$work/lists"
  mkdir -p "$work/sources" "$work/lists/partial" "$work/state" "$work/cache/archives/partial"
  add_sources "$codename" "$1" "$2"
}

# Adds the security updates of the machine's release to $work/sources.
add_security_sources() {
  security=$(. /etc/os-release && echo "${VERSION_CODENAME:-}")-security
  add_sources "$security" "$security" deb
}

# Adds the machine's sources of the first release, as sources of the second one. The third argument is deb or deb-src.
add_sources() {
  for list in /etc/apt/sources.list /etc/apt/sources.list.d/*.list; do
    [ -r "$list" ] || continue
    sed -n "s/^deb \(.*[[:space:]]\)$1\([[:space:]].*\)$/$3 \1$2\2/p" "$list" >>"$work/sources/own.list"
  done
  for list in /etc/apt/sources.list.d/*.sources; do
    [ -r "$list" ] || continue
    awk -v suite="$1" -v other="$2" -v type="$3" '
      BEGIN { RS = ""; FS = "\n" }
      ("\n" $0) ~ "\nSuites:([^\n]* )?" suite "( |\n|$)" {
        for (i = 1; i <= NF; i++) {
          if ($i ~ /^Suites:/) print "Suites: " other
          else if ($i ~ /^Types:/) print "Types: " type
          else print $i
        }
        print ""
      }' "$list" >>"$work/sources/own.sources"
  done
}

# Runs a program of apt with these sources. It installs nothing, so it needs no lock of the machine's packages.
apt_here() {
  tool=$1
  shift
  "$tool" -q=2 -o Dir::Etc::SourceList=/dev/null -o "Dir::Etc::SourceParts=$work/sources" \
    -o "Dir::State=$work/state" -o "Dir::State::Lists=$work/lists" -o "Dir::Cache=$work/cache" \
    -o Debug::NoLocking=true -o Acquire::Languages=none -o Acquire::Retries=2 -o APT::Sandbox::User=root "$@" >&2
}
