# The control plane nodes hold the endpoint themselves.
import ./new.nix
// {
  vip = "10.0.0.10";
  virtualIP = true;
}
