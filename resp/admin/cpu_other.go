//go:build !unix

package admin

import "github.com/dynaring/dynaring/resp/dispatch"

// infoCPU returns nothing on systems that do not tell the CPU time of a process.
func (*Admin) infoCPU(*dispatch.Caller) []Field { return nil }
