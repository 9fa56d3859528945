# With an endpoint for the control plane, on a port of its own.
import ./new.nix
// {
  startupTaint = "nico.homystack.com/uninitialized";
  vip = "fd00::10";
  vipPort = 7443;
}
