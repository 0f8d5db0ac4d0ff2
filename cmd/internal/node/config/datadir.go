package config

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/storage"
)

// This file finds the name and the data directory of a node that was not told them. Both begin as
// the host's name. That may change, above all in containers, and then the node must find its data,
// and keep the name under which the cluster knows it.

// dataFolder holds the data directories of the nodes that are started in the folder above it, each
// under its node's name.
const dataFolder = "dynaring-data"

// localNames matches the nodes of `dynaring local`, which keeps them in dataFolder too.
var localNames = regexp.MustCompile(`^n[1-9][0-9]*$`)

// defaultDataDir returns the data directory of a node that is started without --data-dir.
func defaultDataDir(name string) (string, error) {
	if name != "" {
		return filepath.Join(dataFolder, name), nil
	}
	found, err := storage.Find(dataFolder)
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(filepath.Join(dataFolder, "n1.log")); err == nil { // of `local`
		found = slices.DeleteFunc(found, localNames.MatchString)
	}
	switch len(found) {
	case 0:
		name, err = HostName()
		return filepath.Join(dataFolder, name), err
	case 1:
		return filepath.Join(dataFolder, found[0]), nil
	}
	return "", fmt.Errorf("%s has the data of several nodes: say with --name which one is to start: %s", dataFolder, strings.Join(found, ", "))
}

// HostName returns the name of a new node that was given none.
func HostName() (string, error) {
	name, err := os.Hostname()
	if err != nil {
		return "", fmt.Errorf("the host name cannot be read (%w): set --name", err)
	}
	if c := (Config{Name: name}); name == "" || c.validateName() != nil {
		return "", fmt.Errorf("a node cannot be called like this host, %q: set --name", name)
	}
	return name, nil
}
