/** Names of the modules in Python's standard library that agents have. `sys.stdlib_module_names` has them too. */
const STANDARD = new Set(
  `abc antigravity argparse array ast asyncio atexit base64 bdb binascii bisect builtins bz2 cProfile calendar cmath cmd code
  codecs codeop collections colorsys compileall concurrent configparser contextlib contextvars copy copyreg csv dataclasses
  datetime decimal difflib dis doctest email encodings enum errno faulthandler filecmp fileinput fnmatch fractions ftplib
  functools gc genericpath getopt getpass gettext glob graphlib gzip hashlib heapq hmac html http imaplib importlib inspect io
  ipaddress itertools json keyword linecache locale logging lzma mailbox marshal math mimetypes modulefinder netrc ntpath
  nturl2path numbers opcode operator optparse os pathlib pdb pickle pickletools pkgutil platform plistlib poplib posix
  posixpath pprint profile pstats pty py_compile pyclbr pydoc pyexpat queue quopri random re reprlib rlcompleter runpy sched
  secrets selectors shelve shlex shutil signal site smtplib socket sre_compile sre_constants sre_parse ssl stat statistics
  string stringprep struct subprocess symtable sys sysconfig tabnanny tarfile tempfile textwrap this threading time timeit
  token tokenize tomllib trace traceback tracemalloc tty types typing unicodedata unittest urllib uuid warnings wave weakref
  webbrowser xml zipapp zipfile zipimport zlib zoneinfo`.split(/\s+/),
);

/** Returns true if the path or name belongs to a module of the standard library, such as `random.py`. */
export function isStandardModule(path: string): boolean {
  return STANDARD.has(/^[^/.]*/.exec(path)![0]);
}
