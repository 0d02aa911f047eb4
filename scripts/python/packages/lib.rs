//! Keeps the functions `PyInit_*` of the extensions, which interpreter.c registers.
extern crate _pydantic_core;
extern crate jiter_python;
extern crate ormsgpack;
extern crate rpds;
extern crate uuid_utils;
