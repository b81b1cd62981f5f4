// Package component links components: it turns a component into a list of core modules, and into
// the functions that the host provides to them.
//
// [Link] decodes and validates a component and everything that is nested in it. Nested components
// are instantiated while linking. What remains is a [Plan]: which core modules to instantiate in
// which order, and where each of their imports comes from. [Plan.Compile] and [Code.Instantiate] do
// that with wazero. Core modules are linked directly to each other. Package abi passes values
// between components, and to and from the host.
//
// [LinkModule] makes such a plan for one core module that follows the canonical ABI, and has the
// types of its imports and exports in custom sections.
//
// [Bundle] puts a component and its dependencies into one file, which [Link] treats like a composed
// component. The file names only what is linked to what, so writing it needs no types.
//
// A component is evaluated like a program whose values are functions, types and instances. To
// validate a definition, it is evaluated with imports of which only the type is known. So there is
// only one implementation of the rules. Evaluation has a budget, as a few bytes can describe an
// exponential number of instances.
//
// The package doesn't check the code of core modules: wazero does that when it compiles them.
// Modules without an instance are not compiled.
package component
