// Package config holds a node's settings: their defaults, the values derived from them (ports, data
// directory, memory budgets, shares of open files), and their validation.
//
// It must never know where a setting came from. Package settings of the command line reads flags,
// the environment and files into a [Config].
package config
