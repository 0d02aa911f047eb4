/*
 * Marks a place among the constants of the linked module. build.sh compiles this file twice, and links the packages' code
 * between the two. add-library.ts finds the places by their texts.
 */
#define TEXT(name) #name
#define DEFINE(name) const char name[] = "<" TEXT(name) ">";

DEFINE(MARK)
