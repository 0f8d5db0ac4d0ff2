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

// The default name and data directory both derive from the host name. That can change, above
// all in containers, and the node must then still find its data and keep its member name.

// dataFolder, below the working directory, holds the default data directories, each under its
// node's name.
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
	if _, err := os.Stat(filepath.Join(dataFolder, "n1.log")); err == nil { // the folder is used by `local`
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

// HostName returns the default name of a new node.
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
