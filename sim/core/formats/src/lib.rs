//! The texts from outside the model that several parts of Rebound read: the replies of real
//! servers, the folder of exported scripts, and command lines with passwords.

pub mod cluster_nodes;
pub mod info;
pub mod password_mask;
pub mod script_folder;
