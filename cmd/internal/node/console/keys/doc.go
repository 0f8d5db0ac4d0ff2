// Package keys has the console's pages about keys: the search, one key with its replicas, siblings
// and value, the hot keys, and the largest keys.
//
// It must never list a key that the user may not read, or ask for more of a value than one page.
// Keys and values reach a template only as text, and a link only as a parameter.
package keys
