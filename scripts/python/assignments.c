/*
 * Notes which slots of an agent's first objects are assigned their first values. No comparison can show that, because
 * `False` or a small integer is the same object each time. assignments.patch makes CPython call `caxton_assigned`, and
 * sdk/python/runtime/caxton/upgrade/assignments.py is the user.
 *
 * A slot is an entry of a dict, a member of a set, an item of a list or deque, a cell, or one of `__slots__`. All memory is taken
 * when objects are watched, so an assignment can't fail, and it runs no Python code.
 */
#define Py_BUILD_CORE
#include <Python.h>
#include <pycore_dict.h>
#include <pycore_object.h>
#include <pycore_setobject.h>

/* A list of hash tables, each a bytearray. A word is 0, or a fingerprint of a slot with its first value, and this bit. */
#define IS_ASSIGNED 1
static PyObject *tables;

static uint64_t mix(const void *owner, Py_ssize_t key, const void *value) {
  uint64_t bits = ((uint64_t)(uintptr_t)owner << 32 | (uintptr_t)value) * 0x9e3779b97f4a7c15;
  return (bits ^ bits >> 32 ^ (uint32_t)key) * 0xd6e8feb86659fd93;
}

static uint32_t fingerprint(uint64_t bits) { return (uint32_t)(bits ^ bits >> 32) << 1 | 1u << 31; }

/* Returns the word of a slot, or the free one where it would be. */
static uint32_t *word_in(PyObject *table, uint64_t bits) {
  uint32_t *words = (uint32_t *)((PyByteArrayObject *)table)->ob_start, count = Py_SIZE(table) / sizeof *words;
  uint32_t at = (bits >> 32) * count >> 32;
  while (words[at] && (words[at] & ~IS_ASSIGNED) != fingerprint(bits)) at = at + 1 < count ? at + 1 : 0;
  return words + at;
}

static uint32_t *word_of(uint64_t bits) {
  for (Py_ssize_t i = 0; i < PyList_GET_SIZE(tables); i++) {
    uint32_t *word = word_in(PyList_GET_ITEM(tables, i), bits);
    if (*word) return word;
  }
  return NULL;
}

/* `key` is a hash, an index or an offset. */
void caxton_assigned(const void *owner, Py_ssize_t key, const void *value) {
  uint32_t *word = tables ? word_of(mix(owner, key, value)) : NULL;
  if (word) *word |= IS_ASSIGNED;
}

/* Gets a slot with its present value. Its name is the first of `key`, `member` and `index` that it has. */
typedef void Visit(void *context, uint64_t bits, PyObject *key, const char *member, Py_ssize_t index);

static void each_of_deque(PyObject *deque, PyObject *iterator, Visit *visit, void *context) {
  PyObject *item;
  for (Py_ssize_t at = 0; iterator && (item = PyIter_Next(iterator)); at++) {
    visit(context, mix(deque, at, item), NULL, NULL, at);
    Py_DECREF(item);
  }
  Py_XDECREF(iterator);
}

/* Sets an error if memory is full. */
static void each_slot(PyObject *owner, Visit *visit, void *context) {
  PyObject *key, *value;
  Py_ssize_t at = 0;
  Py_hash_t hash;
  if (PyDict_Check(owner))
    while (_PyDict_Next(owner, &at, &key, &value, &hash)) visit(context, mix(owner, hash, value), key, NULL, 0);
  else if (PySet_Check(owner))
    while (_PySet_NextEntry(owner, &at, &key, &hash)) visit(context, mix(owner, hash, NULL), key, NULL, 0);
  else if (PyList_Check(owner))
    for (; at < PyList_GET_SIZE(owner); at++) visit(context, mix(owner, at, PyList_GET_ITEM(owner, at)), NULL, NULL, at);
  else if (PyCell_Check(owner))
    visit(context, mix(owner, 0, PyCell_GET(owner)), NULL, "cell_contents", 0);
  else
    for (PyTypeObject *type = Py_TYPE(owner); type->tp_flags & Py_TPFLAGS_HEAPTYPE; type = type->tp_base) {
      if (!strcmp(type->tp_name, "collections.deque")) each_of_deque(owner, type->tp_iter(owner), visit, context);
      for (PyMemberDef *member = type->tp_members; member && member->name; member++)
        if (member->type == Py_T_OBJECT_EX)
          visit(context, mix(owner, member->offset, *(PyObject **)((char *)owner + member->offset)), NULL, member->name, 0);
    }
}

/* The attributes of a class are in a dict that Python code can't get. */
static PyObject *owner_of(PyObject *object) {
  PyObject *dict = PyType_Check(object) ? ((PyTypeObject *)object)->tp_dict : NULL;
  return dict ? dict : object;
}

static void count(void *total, uint64_t bits, PyObject *key, const char *member, Py_ssize_t index) { ++*(size_t *)total; }

static void add(void *table, uint64_t bits, PyObject *key, const char *member, Py_ssize_t index) {
  *word_in(table, bits) = fingerprint(bits);
}

/* Takes the list of tables, and a list of objects. Appends a table with their slots. The objects are not freed until `caxton_unwatch`. */
PyObject *caxton_watch(PyObject *module, PyObject *arguments) {
  PyObject *list, *objects;
  if (!PyArg_ParseTuple(arguments, "O!O!", &PyList_Type, &list, &PyList_Type, &objects)) return NULL;
  size_t total = 0;
  for (Py_ssize_t i = 0; i < PyList_GET_SIZE(objects); i++) each_slot(owner_of(PyList_GET_ITEM(objects, i)), count, &total);
  if (PyErr_Occurred()) return NULL;
  PyObject *table = PyObject_CallFunction((PyObject *)&PyByteArray_Type, "n", sizeof(uint32_t) * (total + total / 2 + 64));
  if (!table) return NULL;
  for (Py_ssize_t i = 0; i < PyList_GET_SIZE(objects); i++) {
    PyObject *owner = owner_of(PyList_GET_ITEM(objects, i));
    size_t slots = 0;
    each_slot(owner, count, &slots);
    each_slot(owner, add, table);
    /* An object has no free bit, so its count of references is the mark. */
    if (slots > 0 && !CAXTON_IS_WATCHED(owner)) Py_SET_REFCNT(owner, Py_REFCNT(owner) + CAXTON_WATCHED);
  }
  Py_XSETREF(tables, Py_NewRef(list));
  int result = PyErr_Occurred() ? -1 : PyList_Append(tables, table);
  Py_DECREF(table);
  return result < 0 ? NULL : Py_NewRef(Py_None);
}

/* Takes an object. Returns whether `caxton_watch` has marked it. */
PyObject *caxton_is_watched(PyObject *module, PyObject *object) { return PyBool_FromLong(CAXTON_IS_WATCHED(owner_of(object))); }

/* Lets an object be freed again. Remove its table first, because another object may get its address. */
PyObject *caxton_unwatch(PyObject *module, PyObject *object) {
  PyObject *owner = owner_of(object);
  if (CAXTON_IS_WATCHED(owner) && !_Py_IsImmortal(owner)) Py_SET_REFCNT(owner, Py_REFCNT(owner) - CAXTON_WATCHED);
  Py_RETURN_NONE;
}

static void collect(void *names, uint64_t bits, PyObject *key, const char *member, Py_ssize_t index) {
  uint32_t *word = word_of(bits);
  if (!word || !(*word & IS_ASSIGNED) || PyErr_Occurred()) return;
  PyObject *name = key ? Py_NewRef(key) : member ? PyUnicode_FromString(member) : PyLong_FromSsize_t(index);
  if (name) PyList_Append(names, name);
  Py_XDECREF(name);
}

/* Returns the keys, members, indexes or names of an object's slots that have their first values from an assignment. */
PyObject *caxton_assigned_in(PyObject *module, PyObject *object) {
  PyObject *names = PyList_New(0), *owner = owner_of(object);
  if (names && tables && CAXTON_IS_WATCHED(owner)) each_slot(owner, collect, names);
  if (PyErr_Occurred()) Py_CLEAR(names);
  return names;
}
