/*
 * CPython as the interpreter of agents. The node calls `caxton_call`, and Python code calls the node through the module
 * `_caxton`. src/actors/wasm/python/ is the other side of both.
 */
#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <marshal.h>
#include <stdint.h>
#include <string.h>

#include "frozen.h" /* boot_modules[]: what Python needs before it can import from the library */

#define FROM(module, name) __attribute__((import_module(module), import_name(#name)))
#define CAXTON(name) FROM("caxton", name)
#define HANDLERS(name) FROM("caxton_handlers", name)

CAXTON(send) void host_send(const void *, uint32_t);
CAXTON(ask64) int64_t host_ask(const void *, uint32_t, int64_t);
CAXTON(fail) void host_fail(const void *, uint32_t);
CAXTON(refuse) void host_refuse(const void *, uint32_t);
CAXTON(state_get) int32_t host_state_get(const void *, uint32_t, void *, uint32_t);
CAXTON(state_put) void host_state_put(const void *, uint32_t, const void *, uint32_t);
CAXTON(state_delete) void host_state_delete(const void *, uint32_t);
CAXTON(state_list) int32_t host_state_list(const void *, uint32_t, void *, uint32_t);
CAXTON(emit) void host_emit(const void *, uint32_t, const void *, uint32_t);
CAXTON(timer_set64) void host_timer_set(int64_t, int64_t, const void *, uint32_t);
CAXTON(timer_cancel) void host_timer_cancel(int64_t);
CAXTON(log) void host_log(uint32_t, const void *, uint32_t);
CAXTON(config_get) int32_t host_config_get(const void *, uint32_t, void *, uint32_t);
CAXTON(flag_get) int32_t host_flag_get(const void *, uint32_t);
CAXTON(self) int32_t host_self(void *, uint32_t);

HANDLERS(own) double host_own(void);
HANDLERS(act_for) int32_t host_act_for(double);
HANDLERS(end) void host_end(double, uint32_t, const void *, uint32_t);
HANDLERS(reply) int32_t host_reply(const void *, uint32_t, void *, uint32_t);
HANDLERS(write) void host_write(const void *, uint32_t);
HANDLERS(event_path) int32_t host_event_path(int64_t, void *, uint32_t);

/* The linker's last step puts `memory.init` here (add-library.ts), so the library takes no memory of an actor. */
void caxton_library(void *to, uint32_t at, uint32_t length);

/* The place of the packages' constants in memory (mark.c). What `caxton_library` reads begins with them. */
extern char caxton_packages_start[], caxton_packages_end[];
#define PACKAGES_BYTES ((uintptr_t)caxton_packages_end - (uintptr_t)caxton_packages_start)

static void read_library(void *to, uint32_t at, uint32_t length) { caxton_library(to, PACKAGES_BYTES + at, length); }

/* Functions of one bytes-like argument that return nothing. */
#define GIVE(name)                                                                                                     \
  static PyObject *give_##name(PyObject *module, PyObject *argument) {                                                 \
    Py_buffer view;                                                                                                    \
    if (PyObject_GetBuffer(argument, &view, PyBUF_SIMPLE) < 0) return NULL;                                            \
    host_##name(view.buf, view.len);                                                                                   \
    PyBuffer_Release(&view);                                                                                           \
    Py_RETURN_NONE;                                                                                                    \
  }
GIVE(send)
GIVE(write)
GIVE(fail)
GIVE(refuse)
GIVE(state_delete)

/* Functions of two bytes-like arguments that return nothing. */
#define GIVE_PAIR(name)                                                                                                \
  static PyObject *give_##name(PyObject *module, PyObject *arguments) {                                                \
    const char *key, *value;                                                                                           \
    Py_ssize_t key_bytes, value_bytes;                                                                                 \
    if (!PyArg_ParseTuple(arguments, "y#y#", &key, &key_bytes, &value, &value_bytes)) return NULL;                     \
    host_##name(key, key_bytes, value, value_bytes);                                                                   \
    Py_RETURN_NONE;                                                                                                    \
  }
GIVE_PAIR(state_put)
GIVE_PAIR(emit)

/* Functions that look something up. They return bytes, or None if there is nothing. */
#define GET(name)                                                                                                      \
  static PyObject *get_##name(PyObject *module, PyObject *key) {                                                       \
    char *at;                                                                                                          \
    Py_ssize_t bytes;                                                                                                  \
    if (PyBytes_AsStringAndSize(key, &at, &bytes) < 0) return NULL;                                                    \
    int32_t length = host_##name(at, bytes, NULL, 0);                                                                  \
    if (length < 0) Py_RETURN_NONE;                                                                                    \
    PyObject *value = PyBytes_FromStringAndSize(NULL, length);                                                         \
    if (value && length > 0) host_##name(at, bytes, PyBytes_AS_STRING(value), length);                                 \
    return value;                                                                                                      \
  }
GET(state_get)
GET(state_list)
GET(config_get)

#define TEXT_BYTES_MAX 4096

static PyObject *ask(PyObject *module, PyObject *arguments) {
  const char *draft;
  Py_ssize_t bytes;
  long long timeout_ms;
  if (!PyArg_ParseTuple(arguments, "y#L", &draft, &bytes, &timeout_ms)) return NULL;
  return PyLong_FromLongLong(host_ask(draft, bytes, timeout_ms));
}

/* Returns the reason if the reply of another handler than the turn's own is refused, otherwise None. */
static PyObject *reply(PyObject *module, PyObject *draft) {
  char reason[TEXT_BYTES_MAX];
  char *at;
  Py_ssize_t bytes;
  if (PyBytes_AsStringAndSize(draft, &at, &bytes) < 0) return NULL;
  int32_t length = host_reply(at, bytes, reason, sizeof reason);
  if (length < 0) Py_RETURN_NONE;
  return PyUnicode_DecodeUTF8(reason, length, "replace");
}

static PyObject *timer_set(PyObject *module, PyObject *arguments) {
  long long id, delay_ms;
  if (!PyArg_ParseTuple(arguments, "LL", &id, &delay_ms)) return NULL;
  host_timer_set(id, delay_ms, NULL, 0);
  Py_RETURN_NONE;
}

static PyObject *timer_cancel(PyObject *module, PyObject *id) {
  long long number = PyLong_AsLongLong(id);
  if (number == -1 && PyErr_Occurred()) return NULL;
  host_timer_cancel(number);
  Py_RETURN_NONE;
}

static PyObject *log_line(PyObject *module, PyObject *arguments) {
  unsigned int level;
  const char *text;
  Py_ssize_t bytes;
  if (!PyArg_ParseTuple(arguments, "Iy#", &level, &text, &bytes)) return NULL;
  host_log(level, text, bytes);
  Py_RETURN_NONE;
}

static PyObject *flag_get(PyObject *module, PyObject *name) {
  char *at;
  Py_ssize_t bytes;
  if (PyBytes_AsStringAndSize(name, &at, &bytes) < 0) return NULL;
  return PyLong_FromLong(host_flag_get(at, bytes));
}

static PyObject *self_address(PyObject *module, PyObject *nothing) {
  char address[TEXT_BYTES_MAX];
  return PyUnicode_FromStringAndSize(address, host_self(address, sizeof address));
}

static PyObject *event_path(PyObject *module, PyObject *ask_number) {
  char path[TEXT_BYTES_MAX];
  long long number = PyLong_AsLongLong(ask_number);
  if (number == -1 && PyErr_Occurred()) return NULL;
  return PyUnicode_FromStringAndSize(path, host_event_path(number, path, sizeof path));
}

static PyObject *own_handler(PyObject *module, PyObject *nothing) { return PyLong_FromDouble(host_own()); }

static PyObject *act_for(PyObject *module, PyObject *handler) {
  double number = PyLong_AsDouble(handler);
  if (number == -1 && PyErr_Occurred()) return NULL;
  return PyBool_FromLong(host_act_for(number));
}

/* `how`: 0 done, 1 failed, 2 refused. */
static PyObject *end_handler(PyObject *module, PyObject *arguments) {
  double handler;
  unsigned int how;
  const char *reason;
  Py_ssize_t bytes;
  if (!PyArg_ParseTuple(arguments, "dIy#", &handler, &how, &reason, &bytes)) return NULL;
  host_end(handler, how, reason, bytes);
  Py_RETURN_NONE;
}

/*
 * The library begins with the number of its modules and a record for each, sorted by name. library.py writes it.
 */
struct record {
  uint32_t name, code, code_bytes;
  uint16_t is_package, name_bytes;
};

/* Returns the code of a module of the library and whether it is a package; None if the library does not have it. */
static PyObject *library_module(PyObject *module, PyObject *wanted) {
  Py_ssize_t bytes;
  const char *name = PyUnicode_AsUTF8AndSize(wanted, &bytes);
  if (!name) return NULL;
  uint32_t low = 0, high;
  read_library(&high, 0, sizeof high);
  while (low < high) {
    uint32_t middle = (low + high) / 2;
    struct record record;
    char other[256];
    read_library(&record, sizeof high + middle * sizeof record, sizeof record);
    read_library(other, record.name, record.name_bytes);
    int order = memcmp(name, other, bytes < record.name_bytes ? bytes : record.name_bytes);
    if (order == 0) order = (bytes > record.name_bytes) - (bytes < record.name_bytes);
    if (order < 0) high = middle;
    else if (order > 0) low = middle + 1;
    else {
      char *marshalled = PyMem_RawMalloc(record.code_bytes);
      if (!marshalled) return PyErr_NoMemory();
      read_library(marshalled, record.code, record.code_bytes);
      PyObject *code = PyMarshal_ReadObjectFromString(marshalled, record.code_bytes);
      PyMem_RawFree(marshalled);
      return code ? Py_BuildValue("NO", code, record.is_package ? Py_True : Py_False) : NULL;
    }
  }
  Py_RETURN_NONE;
}

/* The functions that the node calls, by the numbers in src/actors/wasm/python/python-guest.ts. */
#define FUNCTIONS 8
#define FAILED 0
static PyObject *functions[FUNCTIONS];

static PyObject *serve(PyObject *module, PyObject *arguments) {
  unsigned int number;
  PyObject *function;
  if (!PyArg_ParseTuple(arguments, "IO", &number, &function)) return NULL;
  if (number >= FUNCTIONS) return PyErr_Format(PyExc_ValueError, "there is no function %u", number);
  Py_XSETREF(functions[number], Py_NewRef(function));
  Py_RETURN_NONE;
}

/* See assignments.c. */
PyObject *caxton_watch(PyObject *module, PyObject *arguments);
PyObject *caxton_is_watched(PyObject *module, PyObject *object);
PyObject *caxton_unwatch(PyObject *module, PyObject *object);
PyObject *caxton_assigned_in(PyObject *module, PyObject *object);

static PyMethodDef methods[] = {{"serve", serve, METH_VARARGS},
                                {"watch", caxton_watch, METH_VARARGS},
                                {"is_watched", caxton_is_watched, METH_O},
                                {"unwatch", caxton_unwatch, METH_O},
                                {"assigned_in", caxton_assigned_in, METH_O},
                                {"library_module", library_module, METH_O},
                                {"send", give_send, METH_O},
                                {"ask", ask, METH_VARARGS},
                                {"reply", reply, METH_O},
                                {"write", give_write, METH_O},
                                {"fail", give_fail, METH_O},
                                {"refuse", give_refuse, METH_O},
                                {"state_get", get_state_get, METH_O},
                                {"state_put", give_state_put, METH_VARARGS},
                                {"state_delete", give_state_delete, METH_O},
                                {"state_list", get_state_list, METH_O},
                                {"emit", give_emit, METH_VARARGS},
                                {"timer_set", timer_set, METH_VARARGS},
                                {"timer_cancel", timer_cancel, METH_O},
                                {"log", log_line, METH_VARARGS},
                                {"config_get", get_config_get, METH_O},
                                {"flag_get", flag_get, METH_O},
                                {"self_address", self_address, METH_NOARGS},
                                {"event_path", event_path, METH_O},
                                {"own_handler", own_handler, METH_NOARGS},
                                {"act_for", act_for, METH_O},
                                {"end_handler", end_handler, METH_VARARGS},
                                {0}};
static struct PyModuleDef definition = {PyModuleDef_HEAD_INIT, "_caxton", NULL, -1, methods};
static PyObject *create_module(void) { return PyModule_Create(&definition); }

static void fail_with(const char *reason) { host_fail(reason, strlen(reason)); }

/* Fails the turn with the pending exception. */
static void fail(void) {
  PyObject *error = PyErr_GetRaisedException();
  if (functions[FAILED]) PyObject_CallOneArg(functions[FAILED], error);
  PyErr_Clear();
  PyObject *text = PyObject_Repr(error);
  const char *utf8 = text ? PyUnicode_AsUTF8(text) : NULL;
  fail_with(utf8 ? utf8 : "an exception without text");
}

static void check(PyStatus status) {
  if (PyStatus_Exception(status)) fail_with(status.err_msg ? status.err_msg : "Python does not start");
}

/* Debian's division of 128 bits, which Rust calls, protects its stack. The C library of Debian 12 lacks these names. */
__attribute__((weak)) uintptr_t __stack_chk_guard = 0x5ca1ab00;
__attribute__((weak)) void __stack_chk_fail(void) { __builtin_trap(); }

/* The compiled code of packages, which packages.sh builds. Its constants come to memory with the first import. */
#define EXTENSION(name)                                                                                                \
  PyObject *PyInit_##name(void);                                                                                       \
  static PyObject *load_##name(void) {                                                                                 \
    caxton_library(caxton_packages_start, 0, PACKAGES_BYTES);                                                          \
    return PyInit_##name();                                                                                            \
  }
EXTENSION(_pydantic_core)
EXTENSION(jiter)
EXTENSION(rpds)
EXTENSION(ormsgpack)
EXTENSION(_uuid_utils)
EXTENSION(_xxhash)

static struct _inittab extensions[] = {{"pydantic_core._pydantic_core", load__pydantic_core},
                                       {"jiter.jiter", load_jiter},
                                       {"rpds.rpds", load_rpds},
                                       {"ormsgpack.ormsgpack", load_ormsgpack},
                                       {"uuid_utils._uuid_utils", load__uuid_utils},
                                       {"xxhash._xxhash", load__xxhash},
                                       {0}};

/* Starts Python. Runs in `_initialize`, after the constructors of the C library. */
__attribute__((constructor(65535))) static void start(void) {
  PyPreConfig before;
  PyPreConfig_InitIsolatedConfig(&before);
  before.utf8_mode = 1;
  check(Py_PreInitialize(&before));
  PyImport_FrozenModules = boot_modules;
  PyImport_AppendInittab("_caxton", create_module);
  PyImport_ExtendInittab(extensions);
  PyConfig config;
  PyConfig_InitIsolatedConfig(&config);
  config.use_hash_seed = 1; /* A replay must see sets in the same order. */
  config.hash_seed = 0;
  config.site_import = 0;
  config.install_signal_handlers = 0;
  config.write_bytecode = 0;
  config.pathconfig_warnings = 0;
  config.use_frozen_modules = 1;
  config.code_debug_ranges = 0;
  config.module_search_paths_set = 1;
  PyConfig_SetString(&config, &config.program_name, L"caxton");
  PyConfig_SetString(&config, &config.executable, L"");
  PyConfig_SetString(&config, &config.home, L"/");
  PyConfig_SetString(&config, &config.prefix, L"/");
  PyConfig_SetString(&config, &config.exec_prefix, L"/");
  PyConfig_SetString(&config, &config.base_prefix, L"/");
  PyConfig_SetString(&config, &config.base_exec_prefix, L"/");
  PyConfig_SetString(&config, &config.base_executable, L"");
  PyConfig_SetString(&config, &config.stdlib_dir, L"/");
  check(Py_InitializeFromConfig(&config));
  PyConfig_Clear(&config);
  if (!PyImport_ImportModule("_caxton_boot")) fail();
}

static char *inbox;
static uint32_t inbox_bytes;

/* Returns a place for the argument of the next `caxton_call`. */
__attribute__((export_name("caxton_alloc"))) void *caxton_alloc(uint32_t bytes) {
  if (bytes > inbox_bytes) {
    PyMem_RawFree(inbox);
    inbox = PyMem_RawMalloc(bytes);
    inbox_bytes = inbox ? bytes : 0;
    if (!inbox) fail_with("out of memory: see limits.memoryPagesMax");
  }
  return inbox;
}

/*
 * Calls a function with the bytes in the inbox. Returns an int as it is, bytes as address << 32 | length, and None as
 * -1. The bytes stay valid until the next call. A function that has unregistered itself returns None.
 */
__attribute__((export_name("caxton_call"))) int64_t caxton_call(uint32_t number, uint32_t length) {
  static PyObject *result;
  Py_CLEAR(result);
  if (functions[number] == Py_None) return -1;
  result = PyObject_CallFunction(functions[number], "y#", inbox, (Py_ssize_t)length);
  if (!result) fail();
  if (result == Py_None) return -1;
  if (PyBytes_Check(result))
    return (int64_t)(uintptr_t)PyBytes_AS_STRING(result) << 32 | (int64_t)PyBytes_GET_SIZE(result);
  return PyLong_AsLongLong(result);
}
